package group

import (
	"container/heap"
	"slices"

	"github.com/warrenmq/warren/broker/queue"
)

// Gate stands between groups and sessions where there are other nodes. Its methods are called on the goroutines of groups,
// and never block.
type Gate interface {
	// Pass takes the events of one group for a session, and gives those that are to be posted here; it may change the slice.
	Pass(to queue.SessionKey, events []Event) []Event
	// Room reports whether deliveries of a group to a session of another node are welcome; here is false for sessions of this
	// one. If they are not, w is told once they are.
	Room(group uint64, to queue.SessionKey, w Waker) (room, elsewhere bool)
	// Leads tells that a group began or ceased to lead here.
	Leads(g *Group, leading bool)
	// NodeDown tells that a group has ended all sessions of a node: one that was attached has to begin anew.
	NodeDown(group, node uint64)
	// Gone tells that a session of this node ended.
	Gone(key queue.SessionKey)
}

// ResumingSession is a session that has lost its leader, or the connection to it.
type ResumingSession struct {
	Key  queue.SessionKey
	Seen []queue.Seen // the consumers it knows of, and the last delivery to each that reached it
}

// Resume says again what some consumers of sessions have not seen, as soon as what the machine shows can be relied on. Before that, ready is
// called on the log's goroutine with the number of each session's last batch that was applied; if it gives false, nothing is
// said. What their other consumers wait for stays as it is.
func (g *Group) Resume(callers []ResumingSession, ready func(last []uint64) bool) error {
	return g.Ask(func(*queue.Set) { g.resume(callers, false, ready) })
}

// Attach is Resume for sessions that come from another leader. It first verifies that this member still leads: by the machine of one
// that was replaced, they would take themselves for forgotten, and end without the true leader hearing of it.
func (g *Group) Attach(callers []ResumingSession, ready func(last []uint64) bool) error {
	return g.Ask(func(*queue.Set) { g.verifyLead(func() { g.resume(callers, true, ready) }) })
}

// resume does the work of both. With all, the sessions ask anew for everything that they wait for.
func (g *Group) resume(callers []ResumingSession, all bool, ready func(last []uint64) bool) {
	s := g.set
	if !g.leading {
		return
	}
	last := make([]uint64, len(callers))
	for i := range callers {
		last[i] = s.Last(callers[i].Key)
	}
	if !ready(last) {
		return
	}
	for i := range callers {
		behind := append(g.dropBehind(&callers[i], all), g.dropHeld(&callers[i])...)
		for _, e := range g.readable(s, s.Resume(callers[i].Key, callers[i].Seen, nil)) {
			g.say(Event{Effect: e, Group: g.ID}, nil)
		}
		for _, e := range behind {
			g.say(Event{Effect: e, Group: g.ID}, nil)
		}
	}
	g.outgo.send(g.inboxes)
}

// readable cancels the readers of streams that would be given again what is no longer there, in place of what they would be told.
func (g *Group) readable(s *queue.Set, effects []queue.Effect) []queue.Effect {
	kept := effects[:0]
	ended := uint32(0) // what is about a consumer stands together
	for i := range effects {
		e := &effects[i]
		if ended != 0 && e.Consumer == ended {
			continue
		}
		if e.Kind != queue.Deliver || s.Keeps(e) {
			kept = append(kept, *e)
			continue
		}
		ended = e.Consumer
		g.logger.Warn().Uint64("queue", uint64(e.Queue)).Uint64("offset", e.Ready).
			Msg("a reader of a stream is cancelled: what it was given and has not got was dropped meanwhile")
		kept = append(kept, cancelled(e))
	}
	return kept
}

// dropBehind takes the consumers that a session names out of the backlog, or all that it has. It gives what waited behind their deliveries.
func (g *Group) dropBehind(of *ResumingSession, all bool) (others []queue.Effect) {
	s := g.backlog.sessions[of.Key]
	if s == nil {
		return nil
	}
	for id, l := range s.lines {
		if !all && !of.names(id) {
			continue
		}
		delete(s.lines, id)
		g.unpin(&l.front)
		l.rest.each(func(e *queue.Effect) { others = g.withdraw(e, others) })
	}
	if len(s.lines) == 0 {
		delete(g.backlog.sessions, of.Key)
	}
	g.backlog.lines = slices.DeleteFunc(g.backlog.lines, func(l *line) bool { return l.of == s && s.lines[l.consumer] != l })
	heap.Init(&g.backlog.lines)
	return others
}

// dropHeld is dropBehind for what is held back until the metadata of a queue are gone.
func (g *Group) dropHeld(of *ResumingSession) (others []queue.Effect) {
	if held := g.held[of.Key]; held != nil {
		g.held[of.Key] = slices.DeleteFunc(held, func(e Event) bool {
			named := of.names(e.Consumer)
			if named {
				others = g.withdraw(&e.Effect, others)
			}
			return named
		})
	}
	return others
}

// withdraw takes back an effect that waited, and appends it to others unless a resumption says it anew. A second Resumed would set the consumer
// back, and it would be given the same messages twice.
func (g *Group) withdraw(e *queue.Effect, others []queue.Effect) []queue.Effect {
	if g.unpin(e); carries(e.Kind) || e.Kind == queue.Resumed {
		return others
	}
	return append(others, *e)
}

func (r *ResumingSession) names(consumer uint32) bool {
	return slices.ContainsFunc(r.Seen, func(named queue.Seen) bool { return named.Consumer == consumer })
}
