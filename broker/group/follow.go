package group

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// A new leader may have older metadata than its predecessor, because it was partitioned from the store or frozen. A queue that it does not
// know is not necessarily deleted, and one that it knows may have been reconfigured since. It therefore declares queues immediately, but
// deletes none until its metadata have caught up with the store as of its election.
//
// Finding that out takes a request to the store, and messages do not wait for the answer: a limit that was lifted while there was no leader
// would drop them. Leaders therefore record in the log the revision they have configured by, and a leader that has that revision configures
// immediately.
//
// Commands for queues come from two goroutines: Follow's and the log's. Each holds Group.following from reading the Catalog until its
// commands are proposed, so that the commands for a later change come later in the log.

// Follow notifies the group of changes in the Catalog. It may be called on every member; commands for queues that are already up to date do
// nothing. It does not block.
func (g *Group) Follow(changes []topology.QueueChange) {
	g.spareLetters(changes)
	g.following.Lock()
	defer g.following.Unlock()
	var b queue.Batch
	catalog, configures := g.hooks.Catalog(), false
	for _, c := range changes {
		if c.Before != nil && (c.After == nil || c.After.ID != c.Before.ID) {
			delete(g.ends, queue.ID(c.Before.ID))
			delete(g.removing, queue.ID(c.Before.ID))
			delete(g.deletions, queue.ID(c.Before.ID))
			delete(g.dooms, queue.ID(c.Before.ID))
		}
		switch {
		case c.After == nil:
			if c.Before.Group == g.ID {
				b.Add(&queue.Delete{Queue: queue.ID(c.Before.ID)})
			}
		case c.After.Group != g.ID:
			if c.Before != nil && c.Before.Group == g.ID {
				b.Add(&queue.Delete{Queue: queue.ID(c.Before.ID)})
			}
		case c.Before == nil || c.Before.ID != c.After.ID:
			if c.Before != nil && c.Before.Group == g.ID {
				b.Add(&queue.Delete{Queue: queue.ID(c.Before.ID)})
			}
			b.Add(declare(c.After))
		case g.deletions[queue.ID(c.After.ID)] != nil: // undelete configures it
		case *c.Before.Config != *c.After.Config && g.mayConfigure(catalog):
			b.Add(&queue.Configure{Queue: queue.ID(c.After.ID), Config: *c.After.Config})
			configures = true
		}
	}
	if configures {
		g.addConfigured(catalog, &b)
	}
	if g.reconciled { // a log accepts proposals before Lead, but reconcile's entry has to be the first after the downtime
		g.proposeOwn(&b)
	}
}

// mayConfigure reports whether a Catalog is no older than those that earlier leaders have configured by.
func (g *Group) mayConfigure(c *topology.Catalog) bool {
	configured := g.configured.Load()
	return g.metadataCurrent.Load() || configured != 0 && c.Revision >= configured
}

// addConfigured records for later leaders, if there can be any, which Catalog the queues are configured by.
func (g *Group) addConfigured(c *topology.Catalog, b *queue.Batch) {
	if g.hooks.CaughtUp != nil && g.hooks.Upgrade.Format() >= format.V3 {
		b.Add(&queue.Configured{Revision: c.Revision})
	}
}

func declare(q *topology.Queue) *queue.Declare {
	return &queue.Declare{Queue: queue.ID(q.ID), VHost: q.VHost, Name: q.Name, Config: *q.Config}
}

// proposeOwn proposes commands that no session has requested or waits for.
func (g *Group) proposeOwn(b *queue.Batch) {
	if b.Len() == 0 {
		return
	}
	if err := g.Propose(oplog.Batch{Data: b.Bytes()}); err != nil {
		g.logger.Debug().Err(err).Msg("not proposed; the leader will reconcile")
	}
}

// reconcile brings the machine's queues in line with the Catalog. After a restart or leader change it catches up with the declarations and
// deletions made in the meantime.
func (g *Group) reconcile() {
	g.following.Lock()
	defer g.following.Unlock()
	g.reconciled = true
	g.forgetUndeleted()
	c := g.hooks.Catalog()
	if c == nil {
		return
	}
	g.configured.Store(g.set.Configured())
	var b queue.Batch
	if max(g.set.Format(), g.hooks.Upgrade.Format()) >= format.V3 { // also if the Raise only follows
		b.Add(g.firstCommand())
	}
	g.addRaise(&b)
	if g.hooks.Upgrade.Format() >= format.V3 {
		b.Add(&queue.TakeOver{})
		if g.hooks.Era != 0 {
			b.Add(&queue.Era{Number: g.hooks.Era})
		}
	}
	g.addMeter(&b)
	g.compare(c, &b) // first, so that messages requeued from lost sessions meet the current limits
	b.Add(&queue.Down{Node: g.inboxes.Node(), Last: g.hooks.FirstSession - 1, Lost: true})
	g.endForeignSessions(&b)
	g.proposeOwn(&b)
}

// compare adds the commands that bring the machine's queues in line with a Catalog.
func (g *Group) compare(c *topology.Catalog, b *queue.Batch) {
	sure, configures := g.metadataCurrent.Load(), g.mayConfigure(c)
	for _, id := range g.set.IDs() {
		if sure && g.own(c, id) == nil {
			b.Add(&queue.Delete{Queue: id})
		}
	}
	c.Machines(func(q *topology.Queue) bool {
		if q.Group != g.ID {
			return true
		}
		if d := g.deletions[queue.ID(q.ID)]; d != nil && g.seemsDeleted(queue.ID(q.ID)) {
			d.addRefusal(q, b)
			return true
		}
		config, known := g.set.Config(queue.ID(q.ID))
		if _, ended := g.ends[queue.ID(q.ID)]; !known && ended {
			return true
		}
		if !known {
			b.Add(declare(q))
		}
		if configures && (!known || config != *q.Config) { // an unknown queue may have a Declare in flight with an older configuration
			b.Add(&queue.Configure{Queue: queue.ID(q.ID), Config: *q.Config})
		}
		return true
	})
	if configures && c.Revision != g.set.Configured() {
		g.addConfigured(c, b)
	}
}

// catchUp does the work that a new leader defers until its metadata are known to be no older than those its queues were created from.
func (g *Group) catchUp() {
	if g.metadataCurrent.Load() {
		return
	}
	g.onceCaughtUp(func() {
		g.markMetadataCurrent()
		g.reconsider()
	})
}

// onceCaughtUp calls do on the log's goroutine once the metadata have caught up with the store as of now, unless the leadership has changed by then.
func (g *Group) onceCaughtUp(do func()) {
	if g.hooks.CaughtUp == nil {
		return
	}
	term := g.terms
	g.hooks.CaughtUp(func() {
		_ = g.log.Do(func() { // a closed log leads nothing
			if g.terms == term {
				do()
			}
		})
	})
}

// markMetadataCurrent proposes the deferred deletions and configurations, and lets Follow do so from now on.
func (g *Group) markMetadataCurrent() {
	g.following.Lock()
	defer g.following.Unlock()
	g.metadataCurrent.Store(true)
	if c := g.hooks.Catalog(); c != nil {
		var b queue.Batch
		g.compare(c, &b)
		g.proposeOwn(&b)
	}
}

// endForeignSessions ends the sessions of other nodes on a standalone broker. A group that was copied from a cluster still has them, and no
// other node will report them gone.
func (g *Group) endForeignSessions(b *queue.Batch) {
	if g.inboxes.gate != nil {
		return
	}
	for _, node := range slices.Sorted(maps.Keys(g.set.Oldest())) {
		if node != g.inboxes.Node() {
			b.Add(&queue.Down{Node: node, Last: queue.Everything, Lost: true})
		}
	}
}
