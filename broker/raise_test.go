package broker

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/link"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/cluster/copies"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// pendingUpgrade is in the format of the first release until it is finalised, and notes the format that a group has reached.
type pendingUpgrade struct {
	format.Done
	finalised atomic.Bool
	reached   atomic.Uint32
}

func (u *pendingUpgrade) Format() format.Version {
	if u.finalised.Load() {
		return format.Newest
	}
	return format.V2
}

func (u *pendingUpgrade) Raised(to format.Version) { u.reached.Store(uint32(to)) }

// TestAnUpgradeReachesALeaderThatIsNotListedYet: it has read the old format, and would keep it for its whole term.
func TestAnUpgradeReachesALeaderThatIsNotListedYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, upgrade := &Broker{}, &pendingUpgrade{}
		g := &b.groups
		g.node, g.copies = 1, copies.New(1, nil, nil)
		g.open.Store(&map[uint64]*group.Group{})
		g.start.inboxes, g.start.durable = group.NewInboxes(1), oplog.DirectHost{Clock: func() int64 { return 1 }}
		g.start.hooks = group.Hooks{Upgrade: upgrade, Catalog: func() *topology.Catalog { return nil }}
		g.links = link.New(link.Env{ // it has other inboxes, so it never hears that the group leads
			Node: 1, Inboxes: group.NewInboxes(1), Local: g.at, Brokers: peers.New(peers.Env{Nodes: func() []uint64 { return nil }}), Logger: zerolog.Nop(),
		})
		if err := g.Open(7, nil); err != nil {
			t.Fatal(err)
		}
		defer g.close()
		synctest.Wait()
		upgrade.finalised.Store(true)
		b.Raise()
		synctest.Wait()
		if reached := format.Version(upgrade.reached.Load()); reached != format.Newest || len(g.listLed()) != 0 {
			t.Errorf("the group has format %d; %d groups are listed as led", reached, len(g.listLed()))
		}
	})
}
