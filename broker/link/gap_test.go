package link

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
)

// stall stops the next goroutine that passes, as if it were not scheduled.
type stall struct {
	next  atomic.Bool
	until chan struct{}
}

func (s *stall) pass() {
	if s.next.Swap(false) {
		<-s.until
	}
}

// slowCarrier is a Carrier in which a sender of one kind of message stalls.
type slowCarrier struct {
	peers.Carrier
	stall
	kind byte
}

func (s *slowCarrier) Send(to uint64, parts ...[]byte) error {
	if parts[0][0] == s.kind {
		s.pass()
	}
	return s.Carrier.Send(to, parts...)
}

// slowWorld returns a world in which a node has a slowCarrier.
func slowWorld(t *testing.T, node uint64, kind byte) (*world, *slowCarrier) {
	lane := &slowCarrier{until: make(chan struct{}), kind: kind}
	return newWorld(t, func(env *Env) {
		if env.Node == node {
			lane.Carrier, env.Brokers.Lane = env.Brokers.Lane, lane
		}
	}), lane
}

// reconnect loses a connection while a sender stalls. As in the transport, the lane opens when Lost has returned.
func (w *world) reconnect(from, to uint64, sender *stall) {
	go func() {
		w.network.setBroken(from, to, true)
		way := w.network.line(from, to)
		way.mu.Lock()
		defer way.mu.Unlock()
		way.broken, way.held = false, false
	}()
	synctest.Wait()
	close(sender.until)
	synctest.Wait()
	w.links[from].Found(to)
}

// TestNoDeliveryFollowsAGap: one is lost with its connection while the next is being sent. On the new connection that one would be in front
// of the notice to attach again, and the consumer would never get the first.
func TestNoDeliveryFollowsAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, lane := slowWorld(t, 1, kindEvents)
		id, consumer, publisher := w.declare("q"), w.session(4, 100), w.session(1, 200)
		consumer.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
		consumer.answer(1)
		synctest.Wait()
		w.network.line(1, 4).hold(true)
		for n := range uint64(2) {
			lane.next.Store(n == 1)
			publisher.publish(id, n+1, n+1)
			synctest.Wait()
		}
		w.reconnect(1, 4, &lane.stall)
		consumer.until("both messages, in order", func() bool { return slices.Equal(consumer.got, []string{"1", "2"}) })
	})
}

// inTurn has two sessions of a node publish a message each, and checks their order. hold keeps the first on its way, and the sender of the
// second stalls. upset loses the first, and lets the sender go on. Batch numbers show no such gap: a connection has two sessions.
func (w *world) inTurn(node uint64, sender *stall, hold, upset func()) {
	w.t.Helper()
	id, consumer := w.declare("q"), w.session(node, 100)
	consumer.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
	consumer.answer(1)
	synctest.Wait()
	hold()
	for n := range uint64(2) {
		sender.next.Store(n == 1)
		go w.session(node, 200+n).publish(id, n+1, n+1)
		synctest.Wait()
	}
	upset()
	consumer.until("both messages", func() bool { return len(consumer.got) == 2 })
	if !slices.IsSorted(consumer.got) {
		w.t.Errorf("delivered: %v", consumer.got)
	}
}

// TestNoBatchFollowsAGapOnTheNextConnection: one is lost with its connection while the next is being sent. The leader has not noticed, and
// would take that one.
func TestNoBatchFollowsAGapOnTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, lane := slowWorld(t, 4, kindPropose)
		w.inTurn(4, &lane.stall, func() { w.network.line(4, 1).hold(true) }, func() { w.reconnect(4, 1, &lane.stall) })
	})
}

// TestNoBatchFollowsAGapInTheNextTerm: one is lost with the leadership while the next is being proposed, and the same node leads again.
func TestNoBatchFollowsAGapInTheNextTerm(t *testing.T) {
	for name, node := range map[string]uint64{"on the leader": 1, "elsewhere": 4} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				proposer := &stall{until: make(chan struct{})}
				w := newWorld(t, func(env *Env) {
					local := env.Local
					env.Local = func(id uint64) *group.Group { proposer.pass(); return local(id) }
				})
				w.inTurn(node, proposer, func() { w.log.hold(true) }, func() {
					w.log.lead(1, 0)
					w.log.hold(false)
					synctest.Wait()
					close(proposer.until)
				})
			})
		})
	}
}
