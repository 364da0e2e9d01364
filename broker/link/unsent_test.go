package link

import (
	"slices"
	"testing"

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
