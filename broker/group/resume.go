package group

import (
	"container/heap"
	"slices"

	"github.com/warrenmq/warren/broker/queue"
)

// Gate sits between groups and sessions in a cluster. Its methods are called on the groups' goroutines, and never block.
type Gate interface {
	// Pass takes the parcels of one round of a group, at least one, and returns those that the caller is to post; it may modify the slices.
	Pass(parcels []Parcel) []Parcel
	// Room reports whether a session of another node has capacity for a group's deliveries; elsewhere is false for sessions of this node.
	// If it has none, w is notified once it has.
	Room(group uint64, to queue.SessionKey, w Waker) (room, elsewhere bool)
	// Leads reports that this node has gained or lost the leadership of a group.
	Leads(g *Group, leading bool)
	// NodeDown reports that a group has ended all sessions of a node. If the node was attached, it must attach again.
	NodeDown(group, node uint64)
	// Gone reports that a session of this node has ended.
	Gone(key queue.SessionKey)
}

// ResumingSession is a session that has lost its leader, or the connection to it.
type ResumingSession struct {
	Key  queue.SessionKey
	Seen []queue.Seen // the consumers it knows, each with the last delivery it received
}

// Resume resends what some consumers of the sessions have missed, as soon as the machine's state is reliable. First, ready is called on the
// log's goroutine with the number of each session's last applied batch; if it returns false, nothing is sent. Pending events of the
// sessions' other consumers are unaffected.
func (g *Group) Resume(callers []ResumingSession, ready func(last []uint64) bool) error {
	return g.Ask(func(*queue.Set) { g.resume(callers, false, ready) })
}

// Attach is Resume for sessions that come from another leader. It first verifies that this member still leads: from a deposed leader's
// stale machine, the sessions would conclude that they were forgotten, and end without the real leader learning of it.
func (g *Group) Attach(callers []ResumingSession, ready func(last []uint64) bool) error {
	return g.Ask(func(*queue.Set) { g.verifyLead(func() { g.resume(callers, true, ready) }) })
}

// resume implements Resume and Attach. With all, the sessions request all their pending events again.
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
			g.sendEvent(Event{Effect: e, Group: g.ID}, nil)
		}
		for _, e := range behind {
			g.sendEvent(Event{Effect: e, Group: g.ID}, nil)
		}
	}
	g.outgo.send(g.inboxes)
}

// readable replaces the effects for a stream reader with a cancellation if it would be resent messages that have been dropped.
func (g *Group) readable(s *queue.Set, effects []queue.Effect) []queue.Effect {
	kept := effects[:0]
	ended := uint32(0) // the effects for one consumer are contiguous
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
			Msg("a stream consumer is cancelled: retention has dropped messages that were still on their way to it")
		kept = append(kept, cancelled(e))
	}
	return kept
}

// dropBehind removes the consumers that a session names, or all its consumers, from the backlog. It returns the other effects that were
// queued after their deliveries.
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

// dropHeld is dropBehind for events that are held until a queue's metadata are gone.
func (g *Group) dropHeld(of *ResumingSession) (others []queue.Effect) {
	if h := g.held[of.Key]; h != nil {
		h.events = slices.DeleteFunc(h.events, func(e Event) bool {
			named := of.names(e.Consumer)
			if named {
				others = g.withdraw(&e.Effect, others)
			}
			return named
		})
	}
	return others
}

// withdraw unpins a pending effect, and appends it to others unless the resumption regenerates it. A second Resumed would rewind the
// consumer, which would then receive the same messages twice.
func (g *Group) withdraw(e *queue.Effect, others []queue.Effect) []queue.Effect {
	if g.unpin(e); hasPayload(e.Kind) || e.Kind == queue.Resumed {
		return others
	}
	return append(others, *e)
}

func (r *ResumingSession) names(consumer uint32) bool {
	return slices.ContainsFunc(r.Seen, func(named queue.Seen) bool { return named.Consumer == consumer })
}
