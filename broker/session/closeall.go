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

// The broker ends a connection's no-ack consumers before it closes the connection. They would otherwise be given messages that they can no
// longer pass on.
const (
	// stalledTime is how long it waits for the deliveries that are on their way to such consumers, and how long a client that is behind in
	// reading may keep its consumers and messages. Then it is cut off.
	stalledTime = 3 * time.Second
	// detachTime is how long it waits for the consumers of a client that it has cut off.
	detachTime = time.Second
)

// stop is the state of a connection that the broker closes. owner: the writer
type stop struct {
	begun    bool            // no-ack consumers are ending, and no new one starts
	ended    []func()        // called when they have ended; nil from then on
	refusal  *protocol.Error // why it is closed; nil while it is still served
	waiting  bool            // connection.close and the teardown wait for the consumers
	teardown func()          // the delayed teardown
	gets     int             // no-ack gets that their queues have not answered
	answered func()          // called when none is left; may be nil
}

// CloseAll closes the open connections, aborts those in the handshake, and returns the number of the former. First it waits until the
// no-ack consumers of all have ended, because one connection's end requeues messages, or makes another's consumer the single active one.
func (g *Registry) CloseAll(refusal *protocol.Error) (n int) {
	g.mu.Lock()
	arriving := slices.Collect(maps.Keys(g.arriving))
	if g.closed == nil { // requests of the HTTP API go on
		arriving = slices.DeleteFunc(arriving, func(s *Session) bool { return s.local })
	}
	g.mu.Unlock()
	for _, s := range arriving {
		s.Abort()
	}
	ending := map[*Session]chan struct{}{}
	g.Each(func(s *Session) {
		s.stopping.Store(true)
		ended := make(chan struct{})
		s.writer.box.order(func(w *writer) { w.endNoAck(func() { close(ended) }) })
		if s.hadNoAckConsumer.Load() {
			ending[s] = ended
		}
	})
	awaitEnded(ending, stalledTime)
	for s := range ending {
		s.abortIfWriting()
	}
	awaitEnded(ending, detachTime)
	g.Each(func(s *Session) {
		s.Close(refusal)
		n++
	})
	return n
}

// awaitEnded removes sessions from ending as their consumers end, for at most the given time.
func awaitEnded(ending map[*Session]chan struct{}, most time.Duration) {
	patience, cancel := context.WithTimeout(context.Background(), most)
	defer cancel()
	for s, ended := range ending {
		select {
		case <-ended:
		case <-s.written:
		case <-patience.Done():
		}
		select {
		case <-ended:
			delete(ending, s)
		default:
		}
	}
}

func (s *Session) abortIfWriting() {
	if s.conn.writing.Load() {
		s.Abort()
	}
}

// Close closes the connection gracefully, with a code and text for the client. It does not wait: see Ended. No more input is accepted, even
// if the client blocks the writer by not reading.
func (s *Session) Close(refusal *protocol.Error) {
	s.stopping.Store(true)
	s.writer.box.order(func(w *writer) { w.beginStop(refusal) })
	if s.beginClosing() {
		s.interrupt()
	}
	time.AfterFunc(stalledTime, s.abortIfWriting)
}

// dismiss is refuse for a client that has lost its rights, and has broken no rule of the protocol: it loses no message.
func (r *reader) dismiss(refusal *protocol.Error, method protocol.MethodID) {
	refusal.Method = cmp.Or(refusal.Method, method)
	r.stopping.Store(true)
	r.beginClosing()
	r.order(func(w *writer) { w.beginStop(refusal) })
}

// beginStop sends connection.close once the messages that queues have dropped for this connection are sent.
func (w *writer) beginStop(refusal *protocol.Error) {
	if w.stop.refusal == nil {
		w.stop.refusal, w.stop.waiting = refusal, true
		deadline := time.Now().Add(stalledTime)
		w.endNoAck(func() { w.awaitNoAckGets(deadline, w.finishStop) })
	}
}

// endNoAck ends the no-ack consumers, and calls then when the messages that their queues have dropped are sent. A durable auto-delete queue
// keeps its consumer until the teardown, so that it outlasts a restart: see queueMustRetain. So does an exclusive one, which
// the client's last frames may still name, and whose messages go with it anyway.
func (w *writer) endNoAck(then func()) {
	if w.stop.begun && w.stop.ended == nil || w.torn {
		then()
		return
	}
	if w.stop.ended = append(w.stop.ended, then); w.stop.begun {
		return
	}
	w.stop.begun = true
	open := 1
	answered := func() {
		if open--; open == 0 {
			w.noAckEnded()
		}
	}
	for _, c := range w.consumers {
		if !c.noAck || c.gone || c.getter {
			continue
		}
		if q := w.env.Editor.Catalog().QueueByID(c.queue); q != nil && q.AutoDelete && (q.Lasting() && !w.env.old() || q.Exclusive) {
			continue
		}
		if w.detach(c, func(queue.Outcome) { answered() }) {
			open++
		}
	}
	w.flush()
	if answered(); open > 0 {
		time.AfterFunc(stalledTime, func() { w.box.order((*writer).noAckEnded) })
	}
}

func (w *writer) noAckEnded() {
	ended := w.stop.ended
	w.stop.ended = nil
	for _, then := range ended {
		then()
	}
}

// awaitNoAckGets calls then when the no-ack gets in flight are answered, or at the deadline. Their queues do not keep the messages.
func (w *writer) awaitNoAckGets(deadline time.Time, then func()) {
	if w.stop.gets == 0 || w.torn {
		then()
		return
	}
	w.stop.answered = sync.OnceFunc(then)
	time.AfterFunc(time.Until(deadline), func() { w.box.order(func(w *writer) { w.stop.answered() }) })
}

// endNoAckGet counts a queue's answer to a no-ack get.
func (w *writer) endNoAckGet() {
	if w.stop.gets--; w.stop.gets == 0 && w.stop.answered != nil {
		w.stop.answered()
	}
}

// awaitStop delays the teardown while no-ack consumers are ending, and reports whether it did.
func (w *writer) awaitStop(teardown func()) bool {
	if w.stop.waiting && w.stop.teardown == nil {
		w.stop.teardown = teardown
	}
	return w.stop.waiting
}

// finishStop sends connection.close, and resumes the teardown.
func (w *writer) finishStop() {
	w.stop.waiting = false
	w.refuse(w.stop.refusal)
	if w.stop.teardown != nil {
		w.stop.teardown()
	}
}
