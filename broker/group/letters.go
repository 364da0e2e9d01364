package group

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// DropLetters lets go of what is still on its way out of the queues of vhosts that are gone: letters find their way by names, and would arrive in
// the next vhost of the same name. It is called after Follow, and does not wait.
//
// Every member notes these queues, for the leader may fail first. It notes them by id: when it comes to lead, perhaps months later, the name
// may be another vhost's.
func (g *Group) DropLetters(change topology.Change) {
	g.dropping.Store(true)
	_ = g.log.Do(func() { // a closed log forwards nothing
		g.noteVHostless(change)
		if g.current {
			g.verifyLead(func() { g.noteVHostless(change); g.dropVHostless() })
		}
	})
}

// noteVHostless notes the queues of the vhosts that a change has removed, and forgets those that the machine has no more.
func (g *Group) noteVHostless(change topology.Change) {
	if g.vhostless == nil {
		g.vhostless = map[queue.ID]bool{}
	}
	for _, c := range change.Queues {
		if c.After == nil && slices.Contains(change.VHosts, c.Before.VHost) {
			g.vhostless[queue.ID(c.Before.ID)] = true
		}
	}
	for _, id := range g.set.Ended() {
		if from, _ := g.set.Origin(id); slices.Contains(change.VHosts, from.VHost) {
			g.vhostless[id] = true
		}
	}
	maps.DeleteFunc(g.vhostless, func(id queue.ID, _ bool) bool { _, there := g.set.Origin(id); return !there })
}

// spareLetters takes back the note of queues that are declared after their vhost has gone. They are of the next one: the log was ahead of the
// Catalog, and they had ended there already.
func (g *Group) spareLetters(changes []topology.QueueChange) {
	if !g.dropping.Load() {
		return
	}
	_ = g.log.Do(func() { // a closed log drops nothing
		for _, c := range changes {
			if c.After != nil {
				delete(g.vhostless, queue.ID(c.After.ID))
			}
		}
	})
}

// dropVHostless empties the outboxes of those that have ended.
func (g *Group) dropVHostless() {
	var b queue.Batch
	for _, id := range slices.Sorted(maps.Keys(g.vhostless)) {
		if from, _ := g.set.Origin(id); from.Ended {
			b.Add(&queue.Forwarded{Queue: id, To: queue.Everything})
		}
	}
	g.proposeOwn(&b)
}
