package group

import (
	"maps"
	"slices"
	"time"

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

// stage is how far the metadata of a queue are behind the end of its machine.
type stage uint8

const (
	removing stage = iota + 1 // the first try to remove them is under way
	overdue                   // that has failed, and is repeated; a message brings the queue back meanwhile
	deleting                  // a client has deleted it, whose node removes them
)

// reach notes the stage of a queue, for as long as the Catalog has it, and tells whether it does.
func (g *Group) reach(id queue.ID, s stage) bool {
	g.following.Lock()
	defer g.following.Unlock()
	if c := g.hooks.Catalog(); c != nil && g.own(c, id) != nil {
		g.ending[id] = s
		return true
	}
	delete(g.ending, id)
	return false
}

// deleteTime is longer than a node tries to remove the metadata of a queue that its client has deleted.
const deleteTime = 6 * time.Second

// deleted keeps a queue from coming back that a client has deleted, perhaps for being empty or unused: what it took would go with its metadata.
// Where there are other nodes every member notes it, for it may lead before the client's node is done.
func (g *Group) deleted(id queue.ID) {
	if (g.leading || g.inboxes.gate != nil) && g.reach(id, deleting) {
		time.AfterFunc(deleteTime, func() { g.undelete(id) })
	}
}

// undelete begins a queue anew whose metadata have stayed: the store took no changes, or the client's node has died.
func (g *Group) undelete(id queue.ID) {
	if !g.leave(id, deleting) {
		return
	}
	_ = g.log.Do(func() { // a closed log has no queues
		if g.leading {
			g.unknown(id)
		}
	})
}

// leave forgets the stage of a queue if it is that one, and tells whether it was.
func (g *Group) leave(id queue.ID, s stage) bool {
	g.following.Lock()
	defer g.following.Unlock()
	if g.ending[id] != s {
		return false
	}
	delete(g.ending, id)
	return true
}

// Stays tells that the removal of a queue that has come back is given up.
func (g *Group) Stays(id queue.ID) { g.leave(id, overdue) }

// Counts returns the counts of a queue, and whether it can be relied on to be there. Only on the goroutine that owns the machine.
func (g *Group) Counts(id queue.ID) queue.Counts {
	c, there := g.set.Counts(id)
	g.following.Lock()
	defer g.following.Unlock()
	c.Absent = !there || g.ending[id] == removing
	c.Doomed = g.ending[id] == overdue && c.Consumers == 0
	return c
}
