package session

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// A queue that expires, loses its last consumer or ends with its node is removed from its machine first, and from the metadata a little
// later. A client that declares it in between finds it in the Catalog, and would bind and publish to a queue that is about to be removed.
// So the machine decides: if it does not have the queue, the declaration waits until the metadata agrees and then starts again. The channel
// is parked meanwhile.

// redeclaration is the declaration of an existing queue that can end without being deleted.
type redeclaration struct {
	session  *Session
	channel  *channel
	queue    *topology.Queue
	method   protocol.QueueDeclare
	promised *slot // nil: no-wait
	since    time.Time
	done     func(n queue.Counts, ok bool)
	anew     atomic.Bool // the queue is gone
}

// redeclare is reader.counts for a declaration. done is not called if the queue turns out to have ended.
func (r *reader) redeclare(c *channel, q *topology.Queue, m *protocol.QueueDeclare, promised *slot, done func(n queue.Counts, ok bool)) {
	if !q.MayEnd(r.env.Replicated) {
		r.counts(q, done)
		return
	}
	v := &redeclaration{session: r.Session, channel: c, queue: q, method: *m, promised: promised, since: time.Now(), done: done}
	v.method.Arguments = slices.Clone(m.Arguments)
	c.visit = v
	r.parkUndone(c, len(q.Name)+len(m.Arguments))
	r.counts(q, v.counted)
}

// counted handles the group's answer. It may run on any goroutine.
func (v *redeclaration) counted(n queue.Counts, ok bool) {
	s, waited := v.session, time.Since(v.since)
	switch {
	case s.env.Editor.Catalog().QueueByID(v.queue.ID) == nil:
		v.anew.Store(true)
		if v.promised != nil {
			s.writer.box.order(func(w *writer) { w.fulfil(v.promised, nil) })
		}
	case !ok || !n.Absent && (!n.Doomed || v.method.Passive):
		v.done(n, ok)
	case waited > retryTimeout && n.Consumers > 0 && !n.Ended: // their node is unreachable, but not yet declared dead
		v.done(n, ok)
	case waited > retryTimeout:
		s.writer.box.order(func(w *writer) { w.refuseDeclare(v.channel, v.promised, v.queue.Name) })
	default:
		time.AfterFunc(pauseAfter(waited), func() {
			s.writer.box.order(func(*writer) { s.env.Groups.Counts(v.queue.Group, queue.ID(v.queue.ID), v.counted) })
		})
		return
	}
	s.writer.box.order(func(w *writer) { w.resume(v.channel) })
}

// endRedeclare repeats the declaration that a channel was parked for, if the queue is gone.
func (r *reader) endRedeclare(c *channel) {
	v := c.visit
	if v == nil {
		return
	}
	c.visit = nil
	if v.anew.Load() && !c.failed.Load() && !r.closing.Load() {
		r.queueDeclare(c, &v.method)
	}
}
