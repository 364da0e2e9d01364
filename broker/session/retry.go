package session

import (
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// A queue appears in the metadata shortly before its group learns of it, or long before if the leader's node is cut off from the metadata.
// Messages for it are parked in the group. Other requests are answered with "no such queue", and are retried.
const (
	retryTimeout  = 10 * time.Second // the same as the wait for a group without a leader
	retryPauseMin = time.Millisecond
	retryPauseMax = 100 * time.Millisecond
)

// retryUnknownQueue schedules a retry if the group does not know the queue yet, and reports whether it did. After retryTimeout it changes
// the outcome to Unavailable instead.
func (w *writer) retryUnknownQueue(o *writerChannel, id uint64, e *group.Event, since time.Time, ask func(w *writer)) bool {
	if e.Kind != queue.Answer || e.Outcome != queue.NoQueue || o.closed || w.env.Editor.Catalog().QueueByID(id) == nil {
		return false
	}
	waited := time.Since(since)
	if waited > retryTimeout {
		e.Outcome = queue.Unavailable
		return false
	}
	time.AfterFunc(pauseAfter(waited), func() { w.box.order(ask) })
	return true
}

// whenQueueKnown calls then(true) once the group has the queue or the metadata no longer does, and then(false) on timeout. It is for
// requests that cannot be retried: deleting a queue that the group does not know rejects its parked messages and checks no conditions.
func (w *writer) whenQueueKnown(o *writerChannel, q *topology.Queue, since time.Time, then func(heard bool)) {
	w.env.Groups.Counts(q.Group, queue.ID(q.ID), func(n queue.Counts, ok bool) {
		w.box.order(func(w *writer) {
			switch waited := time.Since(since); {
			case w.torn:
			case ok && !n.Absent || w.env.Editor.Catalog().QueueByID(q.ID) == nil:
				then(true)
			case o.closed || waited > retryTimeout:
				then(false)
			default:
				time.AfterFunc(pauseAfter(waited), func() { w.box.order(func(w *writer) { w.whenQueueKnown(o, q, since, then) }) })
			}
		})
	})
}

// pauseAfter returns the backoff before the next retry, given the time waited so far.
func pauseAfter(waited time.Duration) time.Duration {
	return min(max(waited/4, retryPauseMin), retryPauseMax)
}
