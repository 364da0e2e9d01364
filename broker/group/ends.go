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
func (g *Group) noteEnds(effects []queue.Effect) {
	var by queue.SessionKey
	for i := len(effects) - 1; i >= 0; i-- { // a command's answer follows the deletion it causes
		switch e := &effects[i]; e.Kind {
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
// that repeat their request are answered once the removal is done. Revived or not, they are doomed until an earlier leader's last
// attempt is over and fenced off.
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
		g.holdFor(ends[id], g.gone(id))
	}
}

// beginRemoval records the first attempt to remove the metadata of a queue that has ended; during later ones a message revives the queue.
// Each removal dooms the queue until one call of Stays.
func (g *Group) beginRemoval(id queue.ID) {
	g.following.Lock()
	defer g.following.Unlock()
	if c := g.hooks.Catalog(); c != nil && g.own(c, id) != nil {
		g.removing[id] = true
		g.dooms[id]++
	}
}

// Stays notifies the group that one removal of a queue that ended has been abandoned. That counts once its attempts are fenced off.
func (g *Group) Stays(id queue.ID) {
	g.fenceIf(func() bool { return g.dooms[id] > 0 }, func() {
		if g.dooms[id]--; g.dooms[id] == 0 {
			delete(g.dooms, id)
		}
	})
}

// fenceIf calls then once no removal that was sent to the store can still take effect unseen, if needed holds both now and by that time.
// Both are called with Group.following held.
func (g *Group) fenceIf(needed func() bool, then func()) {
	g.following.Lock()
	wanted := needed()
	g.following.Unlock()
	fenced := func() {
		g.following.Lock()
		defer g.following.Unlock()
		if needed() {
			then()
		}
	}
	if g.hooks.Fence == nil {
		fenced()
	} else if wanted {
		g.hooks.Fence(fenced)
	}
}

// Counts returns the counts of a queue, including whether it is absent or about to be deleted. Only on the goroutine that owns the machine.
func (g *Group) Counts(id queue.ID) queue.Counts {
	c, there := g.set.Counts(id)
	g.following.Lock()
	defer g.following.Unlock()
	c.Absent = !there || g.removing[id]
	c.Doomed = g.dooms[id] > 0 // with consumers too: an attempt may be under way, until Stays
	return c
}
