package session

import (
	"context"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// deleteQueue deletes a queue: first from the machine, which checks the conditions, then from the metadata. If the group has no leader and
// the deletion is unconditional, only the metadata is deleted, and the group's next leader removes the rest.
func (w *writer) deleteQueue(ch *channel, q *topology.Queue, m *protocol.QueueDelete) {
	o := w.open(ch)
	if o == nil {
		return
	}
	s := newSlot(o.number)
	w.promise(s) // basic.cancel for the channel's consumers follows the reply
	switch {
	case conditional(q, m):
		w.whenQueueKnown(o, q, time.Now(), func(heard bool) {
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

// conditional reports whether a deletion can be rejected. Streams ignore the conditions.
func conditional(q *topology.Queue, m *protocol.QueueDelete) bool {
	return q.Type != "stream" && (m.IfUnused || m.IfEmpty)
}

const (
	// verdictTime is how long the machine's answer to a deletion stays valid in a cluster, counted from the request. One second later the
	// group may recreate the queue, and the answer does not cover what the queue accepts then.
	verdictTime = 5 * time.Second
	// lateVerdict is the age at which the answer leaves an unconditional deletion too little of that time.
	lateVerdict = 2 * time.Second
	// manyBindings may take longer than that time to list. It must still be possible to delete their queue.
	manyBindings = 100_000
)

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
			if w.env.Replicated && !w.env.old() && !conditions && !w.torn && time.Since(asked) >= lateVerdict {
				w.renewVerdict(o, s, q, m, uint32(e.Ready))
				return
			}
			w.forgetQueue(o, s, q, m, uint32(e.Ready), true, asked)
		}
	})
	w.propose(q.Group, &queue.Delete{
		Queue: queue.ID(q.ID), Request: request, IfUnused: conditions && m.IfUnused, IfEmpty: conditions && m.IfEmpty,
	})
}

// renewVerdict repeats an unconditional deletion whose answer came late. It spares a queue that has begun anew and is used again, unless
// the group is so slow that this would happen every time. It is of no use with a leader of the first release, which begins it anew at once.
func (w *writer) renewVerdict(o *writerChannel, s *slot, q *topology.Queue, m *protocol.QueueDelete, ready uint32) {
	asked := time.Now()
	request := w.request(func(e group.Event) {
		if e.Outcome == queue.Done || e.Outcome == queue.NoQueue || time.Since(asked) >= verdictTime {
			w.forgetQueue(o, s, q, m, ready+uint32(e.Ready), true, asked)
			return
		}
		w.audit("queue.delete", q.Name, uint64(ready)) // these messages are gone
		w.refuseDeletion(o, s, w.unavailable(q.Name))
	})
	w.propose(q.Group, &queue.Delete{Queue: queue.ID(q.ID), Request: request, IfUnused: true, IfEmpty: true})
}

// refuseDeletion cancels the reply's slot, fails the channel and resumes it so that it can close.
func (w *writer) refuseDeletion(o *writerChannel, s *slot, refusal *protocol.Error) {
	w.fulfil(s, nil)
	w.refuseMethod(o, refusal, protocol.QueueDeleteID)
	w.resume(o.channel)
}

// forgetQueue deletes a queue's metadata and replies in slot s. gone means that the machine has deleted the queue; otherwise the machine was unavailable.
// An unconditional deletion that cannot keep to verdictTime goes ahead without it.
func (w *writer) forgetQueue(o *writerChannel, s *slot, q *topology.Queue, m *protocol.QueueDelete, ready uint32, gone bool, asked time.Time) {
	passes := w.env.Replicated && (conditional(q, m) || gone && time.Since(asked) < lateVerdict && q.BindingCount() < manyBindings)
	if passes && time.Since(asked) >= verdictTime {
		w.refuseDeletion(o, s, w.unavailable(q.Name))
		return
	}
	if gone {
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
			w.box.order(func(w *writer) { w.answerDeletion(s, q, answer) })
		})
		w.box.order(func(w *writer) {
			switch {
			case err != nil && !gone && !topology.Undecided(asRefusal(err)):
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

// answerDeletion replies once the metadata are gone. Until then an exclusive queue stays listed: if its deletion fails, it must still end
// with its connection.
func (w *writer) answerDeletion(s *slot, q *topology.Queue, answer protocol.Method) {
	delete(w.exclusive, q.ID)
	w.fulfil(s, answer)
}

// deleteAtOnce deletes a queue from the machine and the metadata concurrently, and resumes the channel before either is durable, as a
// declaration does. It is for a deletion that the machine cannot reject, and that reaches the machine before the metadata change does.
func (w *writer) deleteAtOnce(o *writerChannel, s *slot, q *topology.Queue, m *protocol.QueueDelete) {
	var lasting latch
	request := w.request(func(e group.Event) {
		w.audit("queue.delete", q.Name, e.Ready)
		answer := unless(m.NoWait, &protocol.QueueDeleteOk{MessageCount: uint32(e.Ready)})
		lasting.then(func() { w.box.order(func(w *writer) { w.answerDeletion(s, q, answer) }) })
	})
	if b := w.backend(q.Group); b != nil { // it shares the sync of the metadata
		b.DoLeniently(&queue.Delete{Queue: queue.ID(q.ID), Request: request}, dispatch.Lenience{Deferrable: true})
	}
	w.flush()
	go func() {
		if err := w.env.Editor.DeleteQueue(w.acting(), q.VHost, q.Name, q.ID, lasting.done); err != nil {
			w.box.order(func(w *writer) { w.refuseDeletion(o, s, asRefusal(err)) })
			return
		}
		w.resume(o.channel)
	}()
}
