package link

import (
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/format"
)

// upgrade is what one node knows of an upgrade.
type upgrade struct {
	format.Done
	finalised atomic.Bool
}

func (u *upgrade) Format() format.Version {
	if u.finalised.Load() {
		return format.V3
	}
	return format.V2
}

// finalising is a world whose upgrade is not finalised, with a queue that has one message and no room for more. Nothing that the leader,
// node 1, says reaches the session on node 4.
type finalising struct {
	*world
	upgrades map[uint64]*upgrade
	full     queue.ID
	s        *session
}

func newFinalising(t *testing.T) *finalising {
	f := &finalising{upgrades: map[uint64]*upgrade{}}
	f.world = newWorld(t, func(env *Env) {
		f.upgrades[env.Node] = &upgrade{}
		env.Upgrade = f.upgrades[env.Node]
	})
	f.limited(1)
	f.full, f.s = f.declare("full"), f.session(4, 100)
	f.s.publish(f.full, 1, 1)
	f.s.until("the first answer", func() bool { return len(f.s.confirmed) == 1 })
	f.network.silence(1, 4, true)
	return f
}

// learn has nodes hear that the upgrade is finalised.
func (f *finalising) learn(nodes ...uint64) {
	for _, node := range nodes {
		f.upgrades[node].finalised.Store(true)
		if g := f.groups[node]; g != nil {
			g.Raise()
		}
	}
}

// refuse publishes a message in a batch of the same number, and waits until the leader has applied it.
func (f *finalising) refuse(number uint64) {
	f.s.publish(f.full, number, number)
	f.eventually("the batch to be applied", func() bool { return f.applied(1, f.s.key) == number })
}

// askAgain has the session hand in everything again, to another leader. All messages but the first must be refused.
func (f *finalising) askAgain(messages int) {
	f.t.Helper()
	f.log.lead(2, 0)
	f.network.silence(1, 4, false)
	f.network.cut(1, 4)
	f.s.until("all answers", func() bool { return len(f.s.confirmed) == messages })
	if f.s.refused != messages-1 {
		f.t.Errorf("of %d messages, these were refused: %v; the queue has %d", messages, f.s.turned, f.ready(2, f.full))
	}
}

// TestARefusalBeforeTheLeaderKnowsOfTheUpgrade: the node of a session hears first that the upgrade is finalised.
func TestARefusalBeforeTheLeaderKnowsOfTheUpgrade(t *testing.T) {
	f := newFinalising(t)
	f.learn(4)
	f.refuse(2)
	f.learn(2, 3)
	f.askAgain(2)
}

// TestARefusalFromBeforeTheUpgrade: the group remembers refusals from the upgrade on. That it knows of none before says nothing.
func TestARefusalFromBeforeTheUpgrade(t *testing.T) {
	f := newFinalising(t)
	f.refuse(2)
	f.learn(1, 2, 3, 4)
	f.refuse(3)
	f.askAgain(3)
}
