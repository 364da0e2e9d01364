package session

import (
	"context"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// deleteQueue removes a queue: its machine first, which knows whether the conditions hold, then its metadata. If its group has
// no leader, and there are no conditions, the metadata goes alone: whoever leads the group next removes what it has of the queue.
func (w *writer) deleteQueue(ch *channel, q *topology.Queue, m *protocol.QueueDelete) {
	o := w.open(ch)
	if o == nil {
		return
	}
	s := newSlot(o.number)
	w.promise(s) // basic.cancel, for consumers of the channel, comes behind the answer
	switch {
	case conditional(q, m):
		w.whenHeard(o, q, time.Now(), func(heard bool) {
			if heard {
				w.askDeletion(o, s, q, m)
			} else {
				w.refuseDeletion(o, s, w.unavailable(q.Name))
			}
		})
	case !w.env.Replicated && len(o.consumers) == 0:
		w.deleteAtOnce(o, s, q, m)
	default:
		w.askDeletion(o, s, q, m)
	}
}

// conditional reports whether a deletion can be refused. A stream knows no conditions.
func conditional(q *topology.Queue, m *protocol.QueueDelete) bool {
	return q.Type != "stream" && (m.IfUnused || m.IfEmpty)
}

// verdictTime is how long the verdict on a condition holds in a cluster, from when it was asked for. A second later the group may begin the queue
// anew, and what it takes then was not judged.
const verdictTime = 5 * time.Second

// askDeletion has the machine remove a queue, and then removes the metadata.
func (w *writer) askDeletion(o *writerChannel, s *slot, q *topology.Queue, m *protocol.QueueDelete) {
	conditions, asked := conditional(q, m), time.Now()
	request := w.request(func(e group.Event) {
		switch e.Outcome {
		case queue.NotEmpty:
			w.refuseDeletion(o, s, protocol.PreconditionFailed("queue '%s' in vhost '%s' not empty", q.Name, q.VHost))
		case queue.InUse:
			w.refuseDeletion(o, s, protocol.PreconditionFailed("queue '%s' in vhost '%s' in use", q.Name, q.VHost))
		case queue.Unavailable:
			if conditions {
				w.refuseDeletion(o, s, w.unavailable(q.Name))
				return
			}
			w.logger.Warn().Str("queue", q.Name).Str("vhost", q.VHost).Uint64("group", q.Group).Msg("a queue is deleted whose group has no leader: what is in it is not counted")
			w.forgetQueue(o, s, q, m, 0, false, asked)
		default:
			w.forgetQueue(o, s, q, m, uint32(e.Ready), true, asked)
		}
	})
	w.propose(q.Group, &queue.Delete{
		Queue: queue.ID(q.ID), Request: request, IfUnused: conditions && m.IfUnused, IfEmpty: conditions && m.IfEmpty,
	})
}

// refuseDeletion gives up the place that was promised for the answer, and lets the channel go on to its end.
func (w *writer) refuseDeletion(o *writerChannel, s *slot, refusal *protocol.Error) {
	w.keep(s, nil)
	w.refuseMethod(o, refusal, protocol.QueueDeleteID)
	w.resume(o.channel)
}

// forgetQueue removes the metadata of a queue, and answers in the place that was promised. gone says that its machine is; if not, it could not be asked.
func (w *writer) forgetQueue(o *writerChannel, s *slot, q *topology.Queue, m *protocol.QueueDelete, ready uint32, gone bool, asked time.Time) {
	passes := w.env.Replicated && conditional(q, m)
	if passes && time.Since(asked) >= verdictTime {
		w.refuseDeletion(o, s, w.unavailable(q.Name))
		return
	}
	if gone {
		delete(w.exclusive, q.ID)
		w.audit("queue.delete", q.Name, uint64(ready))
	}
	answer := unless(m.NoWait, &protocol.QueueDeleteOk{MessageCount: ready})
	go func() {
		ctx := w.acting()
		if passes {
			bounded, cancel := context.WithDeadline(ctx, asked.Add(verdictTime))
			defer cancel()
			ctx = bounded
		}
		err := w.env.Editor.DeleteQueue(ctx, q.VHost, q.Name, q.ID, func(error) {
			w.box.order(func(w *writer) { w.keep(s, answer) })
		})
		w.box.order(func(w *writer) {
			switch {
			case err != nil && !gone:
				w.refuseDeletion(o, s, w.unavailable(q.Name))
				return
			case err != nil:
				w.refuseDeletion(o, s, asRefusal(err))
				return
			case !gone:
				w.audit("queue.delete", q.Name, 0)
			}
			w.resume(o.channel)
		})
	}()
}

// deleteAtOnce removes machine and metadata side by side, and lets the channel go on before either is on the disk, as a declaration does.
// It is for a deletion that the machine cannot refuse, and that reaches it before the change of the metadata does.
func (w *writer) deleteAtOnce(o *writerChannel, s *slot, q *topology.Queue, m *protocol.QueueDelete) {
	var lasting latch
	request := w.request(func(e group.Event) {
		delete(w.exclusive, q.ID)
		w.audit("queue.delete", q.Name, e.Ready)
		answer := unless(m.NoWait, &protocol.QueueDeleteOk{MessageCount: uint32(e.Ready)})
		lasting.then(func() { w.box.order(func(w *writer) { w.keep(s, answer) }) })
	})
	w.propose(q.Group, &queue.Delete{Queue: queue.ID(q.ID), Request: request})
	w.flush()
	go func() {
		if err := w.env.Editor.DeleteQueue(w.acting(), q.VHost, q.Name, q.ID, lasting.done); err != nil {
			w.box.order(func(w *writer) { w.refuseDeletion(o, s, asRefusal(err)) })
			return
		}
		w.resume(o.channel)
	}()
}
