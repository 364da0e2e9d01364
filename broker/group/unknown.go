package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// unknown sees to a queue that messages wait for: it is being declared, or it was deleted. It is said to be deleted only by
// metadata that are as new as those of whoever published, or led before; until they are, the messages wait.
func (g *Group) unknown(id queue.ID) { g.judge(id, false) }

// judge is unknown. caughtUp tells that the metadata have all that there was when the messages began to wait.
func (g *Group) judge(id queue.ID, caughtUp bool) {
	g.following.Lock()
	defer g.following.Unlock()
	g.doubtful.Store(true) // first: metadata that come now are not missed
	c := g.hooks.Catalog()
	var b queue.Batch
	switch q := g.own(c, id); {
	case g.ending[id] == removing: // it has ended, and does not come back to be removed with what it has taken since
		b.Add(&queue.Delete{Queue: id})
	case g.ending[id] == deleting: // they wait for what becomes of its metadata
	case q != nil:
		b.Add(declare(q))
	case !g.sure.Load() || !caughtUp && uint64(c.Revision) < g.set.Revision():
		g.logger.Info().Uint64("queue", uint64(id)).Msg("messages wait for a queue that this node's metadata do not have yet")
		if g.sure.Load() { // the revision may be of the store before a restore, from a node that had not noticed: then it does not come
			g.onceCaughtUp(func() { g.judgeAgain(id) })
		}
		return
	default:
		b.Add(&queue.Delete{Queue: id})
	}
	g.proposeOwn(&b)
}

// judgeAgain decides about a queue, if messages still wait for it, by metadata that have caught up.
func (g *Group) judgeAgain(id queue.ID) {
	g.set.Awaited(func(awaited queue.ID) {
		if awaited == id {
			g.judge(id, true)
		}
	})
}

// own returns a queue of this group, nil if there is none of that number.
func (g *Group) own(c *topology.Catalog, id queue.ID) *topology.Queue {
	if q := c.QueueByID(uint64(id)); q != nil && q.Group == g.ID {
		return q
	}
	return nil
}

// Advanced tells that there are newer metadata.
func (g *Group) Advanced() {
	if g.doubtful.Load() {
		_ = g.log.Do(g.reconsider) // a closed log has no queues
	}
}

// reconsider looks again at the queues that messages wait for.
func (g *Group) reconsider() {
	g.doubtful.Store(false)
	if g.leading {
		g.set.Awaited(g.unknown)
	}
}
