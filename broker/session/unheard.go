package session

import (
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// A queue is in the metadata a little before its group has heard of it; where the leader's node is cut off from the metadata, much before. Messages
// wait for it there. Whoever asks something of such a queue is told that there is none, and asks again.
const (
	unheardTime     = 10 * time.Second // as long as a group without a leader is waited for
	unheardPause    = time.Millisecond
	unheardPauseMax = 100 * time.Millisecond
)

// unheard asks a group again that has not heard of a queue yet, and tells whether it does. If it has asked since too long ago, the answer is that the
// group cannot say.
func (w *writer) unheard(o *writerChannel, id uint64, e *group.Event, since time.Time, ask func(w *writer)) bool {
	if e.Kind != queue.Answer || e.Outcome != queue.NoQueue || o.closed || w.env.Editor.Catalog().QueueByID(id) == nil {
		return false
	}
	waited := time.Since(since)
	if waited > unheardTime {
		e.Outcome = queue.Unavailable
		return false
	}
	time.AfterFunc(pauseAfter(waited), func() { w.box.order(ask) })
	return true
}

// whenHeard calls then once the group has a queue, or the metadata have it no longer; or, with false, when that has taken too long. It is for what cannot
// be asked again: a deletion turns back the messages that wait for a queue, and judges no condition.
func (w *writer) whenHeard(o *writerChannel, q *topology.Queue, since time.Time, then func(heard bool)) {
	w.env.Groups.Counts(q.Group, queue.ID(q.ID), func(n queue.Counts, ok bool) {
		w.box.order(func(w *writer) {
			switch waited := time.Since(since); {
			case w.torn:
			case ok && !n.Absent || w.env.Editor.Catalog().QueueByID(q.ID) == nil:
				then(true)
			case o.closed || waited > unheardTime:
				then(false)
			default:
				time.AfterFunc(pauseAfter(waited), func() { w.box.order(func(w *writer) { w.whenHeard(o, q, since, then) }) })
			}
		})
	})
}

// pauseAfter is how long somebody rests before asking again who has waited for so long.
func pauseAfter(waited time.Duration) time.Duration {
	return min(max(waited/4, unheardPause), unheardPauseMax)
}
