package link

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
)

// TestNothingOvertakesADeliveryThatWasNotSent: a lane may work again before its ends have heard that it broke.
func TestNothingOvertakesADeliveryThatWasNotSent(t *testing.T) {
	w := newWorld(t)
	id := w.declare("q")
	producer, consumer := w.session(1, 100), w.session(4, 200)
	consumer.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
	consumer.answer(1)
	for n, receiver := range []*Links{nil, w.links[4]} {
		w.network.mu.Lock()
		w.network.links[4] = receiver
		w.network.mu.Unlock()
		producer.publish(id, uint64(n+1), uint64(n+1))
		producer.until("a confirm", func() bool { return len(producer.confirmed) > n })
		passed := make(chan struct{})
		w.must(w.log.replicas[1].Do(func() { port{w.network, 1}.After(4, func() { close(passed) }) }))
		<-passed
	}
	w.network.cut(1, 4)
	consumer.until("the second message", func() bool { return slices.Contains(consumer.got, "2") })
	consumer.mu.Lock()
	defer consumer.mu.Unlock()
	if !slices.Equal(consumer.got, []string{"1", "2"}) {
		t.Errorf("delivered: %v", consumer.got)
	}
}

// stalling is an inbox whose first Post is delayed, as if its goroutine were not scheduled.
type stalling struct {
	*session
	posts  atomic.Int32
	during func()
}

func (s *stalling) Post(events []group.Event) {
	if s.posts.Add(1) == 1 {
		s.during()
	}
	s.session.Post(events)
}

// TestNothingOvertakesADeliveryOfTheLastLeader that is accepted, but not yet in its inbox.
func TestNothingOvertakesADeliveryOfTheLastLeader(t *testing.T) {
	for name, node := range map[string]uint64{"on the last leader": 1, "on the next": 2, "elsewhere": 4} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				id := w.declare("q")
				producer, consumer := w.session(3, 100), w.session(node, 200)
				consumer.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
				consumer.answer(1)
				synctest.Wait()
				w.inboxes[node].Add(200, &stalling{session: consumer, during: func() { time.Sleep(time.Second) }})
				producer.publish(id, 1, 1)
				synctest.Wait()
				w.log.lead(2, 0)
				producer.publish(id, 2, 2)
				time.Sleep(2 * time.Second)
				consumer.until("both messages", func() bool { return len(consumer.got) == 2 })
				if !slices.IsSorted(consumer.got) {
					t.Errorf("delivered: %v", consumer.got)
				}
			})
		})
	}
}

// TestNothingOvertakesADeliveryThatCannotBeDecoded: the node attaches anew, and gets it again.
func TestNothingOvertakesADeliveryThatCannotBeDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		id := w.declare("q")
		producer, consumer := w.session(1, 100), w.session(4, 200)
		consumer.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
		consumer.answer(1)
		synctest.Wait()
		w.network.silence(1, 4, true)
		producer.publish(id, 1, 1)
		synctest.Wait()
		w.network.silence(1, 4, false)
		w.must(port{w.network, 1}.Send(4, []byte{kindEvents}))
		producer.publish(id, 2, 2)
		consumer.until("the second message", func() bool { return slices.Contains(consumer.got, "2") })
		if !slices.Equal(consumer.got, []string{"1", "2"}) {
			t.Errorf("delivered: %v", consumer.got)
		}
	})
}
