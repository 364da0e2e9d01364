package session

import (
	"context"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// When all connections close at once, none may requeue anything, or leave the place of a single active consumer, before the no-ack consumers
// of all have ended. These would be given messages that they can no longer pass on.
const (
	// detachTime is how long connection.close waits for the deliveries that are on their way to such consumers.
	detachTime = time.Second
	// stalledTime is how long a client that does not read may keep its no-ack consumers from ending. Then it is cut off.
	stalledTime = 3 * time.Second
)

// stop is a connection's part in CloseAll. owner: the writer
type stop struct {
	begun    bool
	waits    int    // how many calls of endWait the teardown waits for
	teardown func() // the delayed teardown
}

// CloseAll closes the open connections, and returns their number. It does not wait for them.
func (g *Registry) CloseAll(refusal *protocol.Error) int {
	detached := map[*Session]chan struct{}{}
	g.Each(func(s *Session) {
		done := make(chan struct{})
		detached[s] = done
		s.closeBy(func(w *writer) {
			w.beginStop(refusal)
			close(done)
		})
	})
	go func() {
		for _, s := range awaitDetached(detached, stalledTime) {
			s.Abort()
		}
		awaitDetached(detached, detachTime)
		for s := range detached {
			s.writer.box.order((*writer).endWait)
		}
	}()
	return len(detached)
}

// awaitDetached waits for the sessions that have had no-ack consumers, and returns those that take too long.
func awaitDetached(detached map[*Session]chan struct{}, most time.Duration) (late []*Session) {
	patience, cancel := context.WithTimeout(context.Background(), most)
	defer cancel()
	for s, done := range detached {
		if !s.hadNoAckConsumer.Load() {
			continue
		}
		select {
		case <-done:
		case <-s.ended:
		case <-patience.Done():
		}
		select {
		case <-done:
		default:
			late = append(late, s)
		}
	}
	return late
}

// beginStop ends the no-ack consumers, and sends connection.close behind the messages that their queues have dropped. An auto-delete queue
// keeps its consumer, so that it outlasts a restart, and retains what it delivers.
func (w *writer) beginStop(refusal *protocol.Error) {
	w.stop.begun = true
	w.stop.waits += 2 // for this connection's consumers, and for those of the others
	refuse := sync.OnceFunc(func() {
		w.refuse(refusal)
		w.endWait()
	})
	open := 0
	for _, c := range w.consumers {
		if !c.noAck || c.gone || c.getter || w.torn {
			continue
		}
		if q := w.env.Editor.Catalog().QueueByID(c.queue); q != nil && q.AutoDelete && !w.env.old() {
			c.queueNoAck = c.queueNoAck && !w.propose(c.group, &queue.Keep{Consumer: c.id})
			continue
		}
		if w.detach(c, func(queue.Outcome) {
			if open--; open == 0 {
				refuse()
			}
		}) {
			open++
		}
	}
	w.flush()
	if open == 0 {
		refuse()
		return
	}
	time.AfterFunc(detachTime, func() { w.box.order(func(*writer) { refuse() }) })
}

// awaitStop delays the teardown if CloseAll is not ready for it, and reports whether it did.
func (w *writer) awaitStop(teardown func()) bool {
	if w.stop.waits > 0 && w.stop.teardown == nil {
		w.stop.teardown = teardown
	}
	return w.stop.waits > 0
}

// endWait ends one of the waits of beginStop.
func (w *writer) endWait() {
	if w.stop.waits--; w.stop.waits == 0 && w.stop.teardown != nil {
		teardown := w.stop.teardown
		w.stop.teardown = nil
		teardown()
	}
}
