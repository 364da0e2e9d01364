package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// unknown resolves a queue that has parked messages: it is either being declared or was deleted. It counts as deleted only if the metadata
// are as new as those of the publisher and of earlier leaders; until they are, the messages stay parked.
func (g *Group) unknown(id queue.ID) { g.resolveParked(id, false) }

// resolveParked implements unknown. caughtUp means that the metadata have caught up with the store as of when the messages were parked.
func (g *Group) resolveParked(id queue.ID, caughtUp bool) {
	g.following.Lock()
	defer g.following.Unlock()
	g.mayHaveParked.Store(true) // first, so that a concurrent metadata update is not missed
	c := g.hooks.Catalog()
	var b queue.Batch
	switch q := g.own(c, id); {
	case g.removing[id]: // not revived: it would be removed along with the messages it accepted since
		b.Add(&queue.Delete{Queue: id})
	case q != nil && g.deletions[id] != nil: // the messages wait for its outcome until it is overdue
		g.deletions[id].addRefusal(q, &b)
	case q != nil:
		b.Add(declare(q))
	case !g.metadataCurrent.Load() || !caughtUp && uint64(c.Revision) < g.set.Revision():
		g.logger.Info().Uint64("queue", uint64(id)).Msg("messages wait for a queue that this node's metadata do not have yet")
		if g.metadataCurrent.Load() { // the revision may never come: it may predate a restore of the store that its node had not noticed
			g.onceCaughtUp(func() { g.resolveParkedAgain(id) })
		}
		return
	default:
		b.Add(&queue.Delete{Queue: id})
	}
	g.proposeOwn(&b)
}

// resolveParkedAgain resolves a queue by metadata that have caught up, if it still has parked messages.
func (g *Group) resolveParkedAgain(id queue.ID) {
	g.set.Awaited(func(awaited queue.ID) {
		if awaited == id {
			g.resolveParked(id, true)
		}
	})
}

// own returns a queue of this group, nil if there is none with that ID.
func (g *Group) own(c *topology.Catalog, id queue.ID) *topology.Queue {
	if q := c.QueueByID(uint64(id)); q != nil && q.Group == g.ID {
		return q
	}
	return nil
}

// Advanced notifies the group of newer metadata.
func (g *Group) Advanced() {
	if g.mayHaveParked.Load() {
		_ = g.log.Do(g.reconsider) // a closed log has no queues
	}
}

// reconsider checks the queues with parked messages again.
func (g *Group) reconsider() {
	g.mayHaveParked.Store(false)
	if g.leading {
		g.set.Awaited(g.unknown)
	}
}
