package session

import (
	"context"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// stopTime is how long CloseAll waits for no-ack consumers to be stopped.
const stopTime = time.Second

// CloseAll closes the open connections, and returns their number. It stops all no-ack consumers first. Otherwise they would be given what
// the other connections requeue, or take over from a single active consumer, when they can no longer pass anything on.
func (g *Registry) CloseAll(refusal *protocol.Error) (n int) {
	stopping := map[*Session]chan struct{}{}
	g.Each(func(s *Session) {
		if s.hadNoAckConsumer.Load() {
			stopped := make(chan struct{})
			stopping[s] = stopped
			s.writer.box.order(func(w *writer) { w.stopNoAck(func() { close(stopped) }) })
		}
	})
	patience, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	for s, stopped := range stopping {
		select {
		case <-stopped:
		case <-s.ended:
		case <-patience.Done():
		}
	}
	g.Each(func(s *Session) {
		s.Close(refusal)
		n++
	})
	return n
}

// stopNoAck sees to it that queues drop no more messages for the no-ack consumers, and calls then once those already dropped are sent.
// Messages that a queue retains are no longer sent. An auto-delete queue keeps its consumer, so that it outlasts a restart.
func (w *writer) stopNoAck(then func()) {
	w.stopping = true
	open := 1
	done := func(queue.Outcome) {
		if open--; open == 0 {
			then()
		}
	}
	for _, c := range w.consumers {
		if !c.queueNoAck || c.gone || c.getter || w.torn {
			continue
		}
		if q := w.env.Editor.Catalog().QueueByID(c.queue); q != nil && q.AutoDelete && !w.env.old() {
			c.queueNoAck = !w.propose(c.group, &queue.Keep{Consumer: c.id})
		} else if w.detach(c, done) {
			open++
		}
	}
	w.flush()
	done(queue.Done)
}
