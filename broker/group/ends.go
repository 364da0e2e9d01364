package group

import (
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/queue"
)

// A queue that deletes itself leaves the machine first, and the leader then removes its metadata. If the leader changes in between, the
// next one would find the queue in the Catalog but not in its machine, and recreate it. Every member therefore records such deletions until
// the Catalog reflects them, and a new leader completes them.

// noteEnds records the queues that a round's effects delete, each with the session that is waiting for the answer, if any.
func (g *Group) noteEnds() {
	var by queue.SessionKey
	for i := len(g.effects) - 1; i >= 0; i-- { // a command's answer follows the deletion it causes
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

// completeEnds removes the metadata of queues that deleted themselves under earlier leaders, unless a message has revived them. Sessions
// that repeat their request are answered once the removal is done. Revived or not, they are doomed for as long as an earlier leader's last
// attempt may take.
func (g *Group) completeEnds() {
	g.following.Lock()
	for id := range g.ends {
		g.dooms[id]++
		time.AfterFunc(deleteTime, func() { g.Stays(id) })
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

// stage is the progress of removing the metadata of a queue that has left the machine.
type stage uint8

const (
	removing stage = iota + 1 // the first attempt is in progress; during later ones a message revives the queue
	deleting                  // a client has deleted the queue, and its node removes the metadata
)

// setEndStage records the stage of a queue while the Catalog has it, and reports whether it does. Each removal that begins dooms the queue
// until one call of Stays.
func (g *Group) setEndStage(id queue.ID, s stage) bool {
	g.following.Lock()
	defer g.following.Unlock()
	if c := g.hooks.Catalog(); c != nil && g.own(c, id) != nil {
		if g.ending[id] = s; s == removing {
			g.dooms[id]++
		}
		return true
	}
	delete(g.ending, id)
	return false
}

// deleteTime exceeds the time of one attempt to remove the metadata of a queue.
const deleteTime = 6 * time.Second

// deleted prevents the revival of a queue that a client has deleted, possibly with if-empty or if-unused: any message it accepted would be
// lost with its metadata. In a cluster every member records this, since it may become leader before the client's node is done.
func (g *Group) deleted(id queue.ID) {
	if (g.leading || g.inboxes.gate != nil) && g.setEndStage(id, deleting) {
		time.AfterFunc(deleteTime, func() { g.undelete(id) })
	}
}

// undelete recreates a queue whose metadata were not removed, because the store accepted no writes or the client's node died.
func (g *Group) undelete(id queue.ID) {
	if !g.clearEndStage(id, deleting) {
		return
	}
	_ = g.log.Do(func() { // a closed log has no queues
		if g.leading {
			g.unknown(id)
		}
	})
}

// clearEndStage clears the stage of a queue if it is s, and reports whether it was.
func (g *Group) clearEndStage(id queue.ID, s stage) bool {
	g.following.Lock()
	defer g.following.Unlock()
	if g.ending[id] != s {
		return false
	}
	delete(g.ending, id)
	return true
}

// Stays notifies the group that one removal of a queue that ended has been abandoned.
func (g *Group) Stays(id queue.ID) {
	g.following.Lock()
	defer g.following.Unlock()
	if g.dooms[id]--; g.dooms[id] <= 0 {
		delete(g.dooms, id)
	}
}

// Counts returns the counts of a queue, including whether it is absent or about to be deleted. Only on the goroutine that owns the machine.
func (g *Group) Counts(id queue.ID) queue.Counts {
	c, there := g.set.Counts(id)
	g.following.Lock()
	defer g.following.Unlock()
	c.Absent = !there || g.ending[id] == removing
	c.Doomed = g.dooms[id] > 0 // with consumers too: an attempt may be under way, until Stays
	return c
}
