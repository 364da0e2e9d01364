package link

import (
	"fmt"
	"sync"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
)

// TestManyConsumersDoNotFloodTheWayToTheirNode: each is within its window, and together they would break the connection again and again.
func TestManyConsumersDoNotFloodTheWayToTheirNode(t *testing.T) {
	const consumers, size = 40, 1 << 20
	w := newWorld(t)
	var ids []queue.ID
	var all []*session
	for i := range uint64(consumers) {
		id, s := w.declare(fmt.Sprint("q", i)), w.session(4, 100+i)
		s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, NoAck: true, Window: 1 << 30})
		s.until("to be there", func() bool { return len(s.answers[1]) == 1 })
		ids, all = append(ids, id), append(all, s)
	}
	way, jam := w.network.line(1, 4), make(chan struct{})
	clearWay := sync.OnceFunc(func() { close(jam) })
	defer clearWay()
	way.push(func() { <-jam })

	publisher := w.session(1, 200)
	for number := range uint64(2) { // the second finds the way full
		var b queue.Batch
		for i := range uint64(consumers) {
			b.Publish(1, number*consumers+i+1, ids[i:i+1], &message.Message{Priority: message.NoPriority, Body: make([]byte, size)})
		}
		publisher.propose(&b)
		publisher.until("its confirms", func() bool { return publisher.confirmed[(number+1)*consumers] == 1 })
	}
	if waiting := way.bytes.Load(); waiting > 2*outflowMax+2*size {
		t.Errorf("%d bytes wait for the way", waiting)
	}
	clearWay()
	for _, s := range all {
		s.until("both messages", func() bool { return len(s.got) == 2 })
	}
}
