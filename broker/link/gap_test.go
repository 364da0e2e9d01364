package link

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
)

// slowCarrier is a Carrier whose next sender of events stalls, as if its goroutine were not scheduled.
type slowCarrier struct {
	peers.Carrier
	next  atomic.Bool
	until chan struct{}
}

func (s *slowCarrier) Send(to uint64, parts ...[]byte) error {
	if parts[0][0] == kindEvents && s.next.Swap(false) {
		<-s.until
	}
	return s.Carrier.Send(to, parts...)
}

// TestNoDeliveryFollowsAGap: one is lost with its connection while the next is being sent. On the new connection that one would be in front
// of the notice to attach again, and the consumer would never get the first.
func TestNoDeliveryFollowsAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lane := &slowCarrier{until: make(chan struct{})}
		w := newWorld(t, func(env *Env) {
			if env.Node == 1 {
				lane.Carrier, env.Brokers.Lane = env.Brokers.Lane, lane
			}
		})
		id, consumer, publisher := w.declare("q"), w.session(4, 100), w.session(1, 200)
		consumer.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
		consumer.answer(1)
		synctest.Wait()
		way := w.network.line(1, 4)
		way.hold(true)
		for n := range uint64(2) {
			lane.next.Store(n == 1)
			publisher.publish(id, n+1, n+1)
			synctest.Wait()
		}
		go func() { // as the transport does: the lane opens when Lost has returned
			w.network.setBroken(1, 4, true)
			way.mu.Lock()
			defer way.mu.Unlock()
			way.broken, way.held = false, false
		}()
		synctest.Wait()
		close(lane.until)
		synctest.Wait()
		w.links[1].Found(4)
		consumer.until("both messages, in order", func() bool { return slices.Equal(consumer.got, []string{"1", "2"}) })
	})
}
