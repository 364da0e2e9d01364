package session

import (
	"cmp"
	"context"
	"maps"
	"slices"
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
	// stalledTime is how long a client that does not read may keep a closed connection's consumers and messages. Then it is cut off.
	stalledTime = 3 * time.Second
)

// stop is the state of a connection that the broker closes. owner: the writer
type stop struct {
	refusal  *protocol.Error // why; nil: it is not being closed
	waits    int             // how many calls of endWait connection.close and the teardown wait for
	teardown func()          // the delayed teardown
}

// CloseAll closes the open connections, aborts those in the handshake, and returns the number of the former. It does not wait for them.
func (g *Registry) CloseAll(refusal *protocol.Error) int {
	g.mu.Lock()
	arriving := slices.Collect(maps.Keys(g.arriving))
	if g.closed == nil { // requests of the HTTP API go on
		arriving = slices.DeleteFunc(arriving, func(s *Session) bool { return s.local })
	}
	g.mu.Unlock()
	for _, s := range arriving {
		s.Abort()
	}
	detached := map[*Session]chan struct{}{}
	g.Each(func(s *Session) {
		done := make(chan struct{})
		detached[s] = done
		s.closeBy(func(w *writer) {
			w.stop.waits++ // for the others
			w.beginStop(refusal)
			close(done)
		})
	})
	go func() {
		awaitDetached(detached)
		for s := range detached {
			s.writer.box.order((*writer).endWait)
		}
	}()
	return len(detached)
}

// awaitDetached waits for the sessions that have had no-ack consumers.
func awaitDetached(detached map[*Session]chan struct{}) {
	patience, cancel := context.WithTimeout(context.Background(), stalledTime+detachTime)
	defer cancel()
	for s, done := range detached {
		if s.hadNoAckConsumer.Load() {
			select {
			case <-done:
			case <-s.ended:
			case <-patience.Done():
			}
		}
	}
}

// Close closes the connection gracefully, with a code and text for the client. It does not wait: see Ended. No more input is accepted, even
// if the client blocks the writer by not reading.
func (s *Session) Close(refusal *protocol.Error) {
	s.closeBy(func(w *writer) { w.beginStop(refusal) })
}

// closeBy is Close with an order that calls beginStop.
func (s *Session) closeBy(begin func(*writer)) {
	s.writer.box.order(begin)
	if s.beginClosing() {
		s.interrupt()
	}
	time.AfterFunc(stalledTime, func() {
		if s.conn.writing.Load() {
			s.Abort()
		}
	})
}

// beginStop ends the no-ack consumers, so that connection.close follows the messages that their queues have dropped. A durable auto-delete
// queue keeps its consumer until the teardown, so that it outlasts a restart: see queueMustRetain.
func (w *writer) beginStop(refusal *protocol.Error) {
	w.stop.refusal = cmp.Or(w.stop.refusal, refusal)
	w.stop.waits++
	ended, open := sync.OnceFunc(w.endWait), 1
	answered := func() {
		if open--; open == 0 {
			ended()
		}
	}
	for _, c := range w.consumers {
		if !c.noAck || c.gone || c.getter || w.torn {
			continue
		}
		if q := w.env.Editor.Catalog().QueueByID(c.queue); q != nil && q.AutoDelete && q.Lasting() && !w.env.old() {
			continue
		}
		if w.detach(c, func(queue.Outcome) { answered() }) {
			open++
		}
	}
	w.flush()
	if answered(); open > 0 {
		time.AfterFunc(detachTime, func() { w.box.order(func(*writer) { ended() }) })
	}
}

// awaitStop delays the teardown while consumers without acks are ending, and reports whether it did.
func (w *writer) awaitStop(teardown func()) bool {
	if w.stop.waits > 0 && w.stop.teardown == nil {
		w.stop.teardown = teardown
	}
	return w.stop.waits > 0
}

// endWait ends one wait. After the last, connection.close and the teardown go together: a client that reconnects at once finds its
// exclusive queues and consumers gone.
func (w *writer) endWait() {
	if w.stop.waits--; w.stop.waits > 0 {
		return
	}
	w.refuse(w.stop.refusal)
	if teardown := w.stop.teardown; teardown != nil {
		w.stop.teardown = nil
		teardown()
	}
}
