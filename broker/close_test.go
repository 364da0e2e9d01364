package broker

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/forward"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/link"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/cluster/copies"
	"github.com/warrenmq/warren/store/oplog"
)

// quiet is a host of logs in which nothing happens.
type quiet struct{ oplog.Log }

// Open implements oplog.Host.
func (q quiet) Open(uint64, []uint64, oplog.Machine) (oplog.Log, error) { return q, nil }

// Close implements oplog.Log: as that of a cluster, it does not say that the group is led no more.
func (quiet) Close() error { return nil }

// TestAGroupThatIsClosedIsNotLed here, though it was when it was closed: else this node would ask itself for ever.
func TestAGroupThatIsClosedIsNotLed(t *testing.T) {
	g := &groups{node: 1, copies: copies.New(1, nil, nil)}
	g.open.Store(&map[uint64]*group.Group{})
	g.start.inboxes, g.start.durable = group.NewInboxes(1), quiet{}
	ended := false
	g.links = link.New(link.Env{
		Node: 1, Inboxes: g.start.inboxes, Local: g.at, Brokers: peers.New(peers.Env{Nodes: func() []uint64 { return nil }}), Logger: zerolog.Nop(),
		Leads: func(_ *group.Group, leading bool) { ended = !leading },
	})
	if err := g.Open(7, nil); err != nil {
		t.Fatal(err)
	}
	g.links.Leads(g.at(7), true) // as the group says when it begins to lead
	if !g.links.Leading(7) {
		t.Fatal("it is not led to begin with")
	}
	if err := g.Close(7); err != nil || g.links.Leading(7) || !ended {
		t.Errorf("%v; still led here: %v; what is done where it is led has ended: %v", err, g.links.Leading(7), ended)
	}
}

// TestAFirstDeadLetterDoesNotHoldUpAStop: groups still apply entries while the stop waits for the forwarders.
func TestAFirstDeadLetterDoesNotHoldUpAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inboxes := group.NewInboxes(1)
		g := &groups{env: &forward.Env{Inboxes: inboxes}, forwarders: map[uint64]*forward.Forwarder{}, complete: make(chan struct{})}
		close(g.complete)
		hooks := group.Hooks{Catalog: func() *topology.Catalog { return nil }}
		source, err := group.Open(1, oplog.DirectHost{Clock: func() int64 { return 1 }}, nil, inboxes, hooks, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		g.open.Store(&map[uint64]*group.Group{1: source})
		g.running.Add(1) // the forwarder of another group is in its last pass
		closed := make(chan error)
		go func() { closed <- g.close() }()
		synctest.Wait()
		g.deadLetters(source, 1)
		g.running.Done()
		if err := <-closed; err != nil {
			t.Error(err)
		}
	})
}

// TestFatalMayCloseAClosingBroker, although the first Close waits for its goroutine.
func TestFatalMayCloseAClosingBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it fails on a deadlock
		var b *Broker
		b, err := Start(t.Context(), Config{NoClients: true, Fatal: func(error) { _ = b.Close() }})
		if err != nil {
			t.Fatal(err)
		}
		b.sessions.Go(func() {
			<-b.running.Done()
			b.config.Fatal(ErrClosed)
		})
		began := time.Now()
		if err := b.Close(); err != nil || time.Since(began) >= closeTime {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// TestMetadataStayFreshUntilTheSessionsHaveEnded: they delete their exclusive and auto-delete queues, which takes seconds if they are thousands.
func TestMetadataStayFreshUntilTheSessionsHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newStage(t, 2, time.Sleep).brokers[0]
		var ended, dismissed atomic.Bool
		b.sessions.Go(func() {
			<-b.running.Done()
			time.Sleep(closeTime / 2)
			ended.Store(true)
		})
		b.config.Cluster.Dismissed = func() { dismissed.Store(ended.Load()) }
		if err := b.Close(); err != nil || !dismissed.Load() {
			t.Errorf("%v; dismissed after the last session: %v", err, dismissed.Load())
		}
	})
}

// TestAForwarderEndsWithItsLeadership: what it has reported as forwarded may be lost, and it would not look at those letters again.
func TestAForwarderEndsWithItsLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inboxes := group.NewInboxes(1)
		g := &groups{env: &forward.Env{Inboxes: inboxes}, forwarders: map[uint64]*forward.Forwarder{}, complete: make(chan struct{})}
		source, err := group.Open(1, quiet{}, nil, inboxes, group.Hooks{}, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		g.deadLetters(source, 1)
		first := g.forwarders[1]
		g.leadershipChanged(source, false)
		if g.deadLetters(source, 1); g.forwarders[1] == first {
			t.Error("the next leadership has the same forwarder")
		}
		g.leadershipChanged(source, false)
		close(g.complete)
		g.running.Wait()
	})
}
