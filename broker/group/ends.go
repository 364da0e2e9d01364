package group

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/queue"
)

// A queue that ends by itself leaves the machine first, and the leader then removes its metadata. If the leader changes between the two,
// the next one would find a queue in the Catalog that its machine lacks, and make it anew. So every member notes such ends until the
// Catalog has them, and whoever begins to lead completes them.

// noteEnds notes the queues that the effects of a round end, each with the session that waits for that, if one does.
func (g *Group) noteEnds() {
	var by queue.SessionKey
	for i := len(g.effects) - 1; i >= 0; i-- { // the answer to a command comes behind what it ends
		switch e := &g.effects[i]; e.Kind {
		case queue.Answer:
			by = e.To
		case queue.Gone:
			g.following.Lock()
			if c := g.hooks.Catalog(); c != nil && g.own(c, e.Queue) != nil {
				g.ends[e.Queue] = by
			}
			g.following.Unlock()
		}
	}
}

// completeEnds removes the metadata of the queues that have ended under earlier leaders, unless a message has brought them back.
// Sessions that ask again how that went are answered when it is done.
func (g *Group) completeEnds() {
	g.following.Lock()
	for id := range g.ends {
		if _, back := g.set.Config(id); back {
			delete(g.ends, id)
		}
	}
	ends := maps.Clone(g.ends)
	g.following.Unlock()
	for _, id := range slices.Sorted(maps.Keys(ends)) {
		g.enders[ends[id]] = true
		g.gone(id)
	}
	g.ended = false
}
