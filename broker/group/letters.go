package group

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// DropLetters empties the outboxes of the queues of deleted vhosts. Letters are routed by name, and would otherwise arrive in the next
// vhost of the same name. It is called after Follow, and does not block.
//
// Every member records these queues, since the leader may fail first. It records them by ID: by the time it leads, possibly months later,
// the name may belong to another vhost.
func (g *Group) DropLetters(change topology.Change) {
	g.dropping.Store(true)
	_ = g.log.Do(func() { // a closed log forwards nothing
		g.noteVHostless(change)
		if g.current {
			g.verifyLead(func() { g.noteVHostless(change); g.dropVHostless() })
		}
	})
}

// noteVHostless records the queues of the vhosts that a change has removed, and forgets those that have left the machine.
func (g *Group) noteVHostless(change topology.Change) {
	if g.vhostless == nil {
		g.vhostless = map[queue.ID]bool{}
	}
	for _, c := range change.Queues {
		if c.After == nil && c.Before.Group == g.ID && slices.Contains(change.VHosts, c.Before.VHost) {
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

// spareLetters unmarks queues that are declared after their vhost was deleted. They belong to the next vhost of that name: the log was
// ahead of the Catalog, and they had already ended there.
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

// dropVHostless empties the outboxes of the recorded queues that have ended.
func (g *Group) dropVHostless() {
	var b queue.Batch
	for _, id := range slices.Sorted(maps.Keys(g.vhostless)) {
		if from, _ := g.set.Origin(id); from.Ended {
			b.Add(&queue.Forwarded{Queue: id, To: queue.Everything})
		}
	}
	g.proposeOwn(&b)
}
