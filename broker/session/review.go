package session

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/topology"
)

// An idle consumer sends no requests, so nothing triggers a permission check for it. If an auth back end decides what the user may do, it
// is therefore asked periodically about what the connection uses: the vhost, and the queues of its consumers.

// reviewLater schedules the next review for when the last answers expire.
func (w *writer) reviewLater() {
	every := w.principal.ReviewEvery()
	switch {
	case every == 0 || w.torn:
	case w.reviewing == nil:
		w.reviewing = time.AfterFunc(every, func() { w.box.order((*writer).review) })
	default:
		w.reviewing.Reset(every)
	}
}

// reviewNow checks the consumers' permissions ahead of time. A back end is asked in the background, after any review that is in flight.
func (w *writer) reviewNow() {
	if w.principal.ReviewEvery() == 0 {
		catalog := w.env.Editor.Catalog()
		w.cancelForbidden(func(queue string) bool {
			return w.principal.Authorize(catalog, w.vhost, topology.Read, "queue", queue) == nil
		})
	} else if w.reviewing != nil && w.reviewing.Stop() {
		w.review()
	} else {
		w.reviewAgain = true
	}
}

func (w *writer) stopReviews() {
	if w.reviewing != nil {
		w.reviewing.Stop()
	}
}

// review rechecks the permissions in the background. The next review is scheduled once the answers have arrived.
func (w *writer) review() {
	if w.torn || w.refused {
		return
	}
	w.reviewAgain = false
	uses, known := []auth.Question{{VHost: w.vhost}}, map[string]bool{}
	for _, c := range w.consumers {
		if c.reads() && !known[c.name] {
			known[c.name] = true
			uses = append(uses, w.reading(c.name))
		}
	}
	w.principal.Review(uses, func(lost []auth.Question) { w.box.order(func(w *writer) { w.lose(lost) }) })
}

// reading returns the question whether the user may read a queue.
func (w *writer) reading(queue string) auth.Question {
	return auth.Question{VHost: w.vhost, Resource: "queue", Name: queue, Permission: topology.Read.String()}
}

// lose closes the connection or cancels the consumers for which the user has lost permission.
func (w *writer) lose(lost []auth.Question) {
	switch {
	case w.torn || w.refused:
		return
	case slices.Contains(lost, auth.Question{VHost: w.vhost}):
		w.Close(w.principal.Outside(w.vhost))
		return
	case len(lost) > 0:
		w.cancelForbidden(func(queue string) bool { return !slices.Contains(lost, w.reading(queue)) })
	}
	if w.reviewAgain {
		w.review()
		return
	}
	w.reviewLater()
}
