package group

import "github.com/warrenmq/warren/broker/queue"

// The answer to a command that has ended a queue waits until the metadata are updated, so that a client that learns of the last consumer's
// cancellation finds the auto-delete queue gone. The session's later events about consumers and requests wait for that answer. It does not
// wait for the queues of other sessions: on a busy broker some queue is always being removed.

// hold is the wait of one session for the removal of queues. owner: the log's goroutine
type hold struct {
	session  queue.SessionKey
	removals int     // that are not over
	events   []Event // from its next answer on; nil: there has been none
}

// removal is the first attempt to remove the metadata of a queue that has ended. owner: the log's goroutine
type removal struct {
	hold *hold // nil: no session waits for it
}

// gone reports a queue's self-deletion to the metadata.
func (g *Group) gone(id queue.ID) *removal {
	r := &removal{}
	g.beginRemoval(id)
	g.hooks.QueueGone(id, func() {
		g.following.Lock()
		delete(g.removing, id)
		g.following.Unlock()
		_ = g.log.Do(func() { g.release(r.hold) }) // a closed log has no sessions to answer
	})
	return r
}

// holdFor has the next answer to a session wait for some removals.
func (g *Group) holdFor(session queue.SessionKey, removals ...*removal) {
	for _, r := range removals {
		if g.held[session] == nil {
			g.held[session] = &hold{session: session}
		}
		r.hold = g.held[session]
		r.hold.removals++
	}
}

// release is called when a removal is over. After a session's last, it sends the events that were held back.
func (g *Group) release(h *hold) {
	if h == nil || g.held[h.session] != h { // a change of leader ends all holds
		return
	}
	if h.removals--; h.removals > 0 {
		return
	}
	delete(g.held, h.session)
	for i := range h.events {
		g.unpin(&h.events[i].Effect)
		g.sendEvent(h.events[i], nil)
	}
	g.outgo.send(g.inboxes)
}
