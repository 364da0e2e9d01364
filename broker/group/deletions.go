package group

import (
	"io"
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// A queue that a client deletes, possibly with if-empty or if-unused, leaves the machine first. The client's node then removes its metadata.
// While that may still happen, any message that the queue accepted would be lost with them.
//
//  1. Publishes are parked for as long as the client's node may be trying.
//  2. If the metadata are still there, the store is fenced: it may hold a removal that it has not answered. The queue then begins anew.
//  3. If the fence is slow, the queue begins anew before it, but without room for a message. Parked publishes would fill their node's
//     backlog for the whole group.
//
// In a cluster every member takes these steps, since it may become leader at any of them.

const (
	// deleteTime exceeds the time of one attempt to remove the metadata of a queue.
	deleteTime = 6 * time.Second
	// fenceTime is how much longer publishes wait for the fence.
	fenceTime = 2 * time.Second
)

// deletion is the requests to delete one queue whose outcome is open. It is guarded by Group.following.
type deletion struct {
	requests int  // only a fence behind the last one counts
	overdue  bool // publishes are refused
}

// deleted records a client's request to delete a queue, which the machine does not have any more.
func (g *Group) deleted(id queue.ID) {
	g.following.Lock()
	defer g.following.Unlock()
	c := g.hooks.Catalog()
	if c == nil || g.own(c, id) == nil || !g.leading && g.inboxes.gate == nil {
		return
	}
	d := g.deletions[id]
	if d == nil {
		d = &deletion{}
		g.deletions[id] = d
	}
	d.requests++
	request := d.requests
	time.AfterFunc(deleteTime, func() {
		g.fenceIf(func() bool { return g.deletions[id] == d && d.requests == request }, func() {
			delete(g.deletions, id)
			g.undelete(id)
		})
	})
	if g.hooks.Fence != nil {
		time.AfterFunc(deleteTime+fenceTime, func() { g.markOverdue(id, d) })
		g.keepClosed(c, g.own(c, id))
	}
}

// keepClosed has the leader follow up a deletion in the log. If a Declare that it proposed earlier comes in between, the queue is left
// without room; otherwise the Configure finds no queue. The recorded revision tells restore that the queue has existed.
func (g *Group) keepClosed(c *topology.Catalog, q *topology.Queue) {
	if !g.reconciled {
		return
	}
	var b queue.Batch
	b.Add(&queue.Configure{Queue: queue.ID(q.ID), Config: withoutRoom(*q.Config)})
	if g.mayConfigure(c) && q.Revision > g.set.Configured() {
		g.addConfigured(c, &b)
	}
	g.proposeOwn(&b)
}

// withoutRoom returns a configuration by which a queue refuses every message.
func withoutRoom(c queue.Config) queue.Config {
	c.MaxLength, c.Overflow = 0, queue.RejectPublish
	return c
}

// markOverdue has a queue refuse publishes, if the outcome of its deletion is still open.
func (g *Group) markOverdue(id queue.ID, d *deletion) {
	g.following.Lock()
	defer g.following.Unlock()
	q := g.own(g.hooks.Catalog(), id)
	if q == nil || g.deletions[id] != d {
		return
	}
	if d.overdue = true; g.reconciled {
		g.logger.Warn().Str("vhost", q.VHost).Str("queue", q.Name).Msg("a queue whose deletion has failed refuses messages until etcd takes changes again")
		var b queue.Batch
		d.addRefusal(q, &b)
		g.proposeOwn(&b)
	}
}

// addRefusal declares the queue as one that is always full, if the deletion is overdue. Like any full queue, it remembers which numbered
// messages it has refused, and so accepts them later. Before format.V3 a stream cannot be full.
func (d *deletion) addRefusal(q *topology.Queue, b *queue.Batch) {
	if d.overdue {
		full := declare(q)
		full.Config = withoutRoom(full.Config)
		b.Add(full)
	}
}

// undelete has the leader recreate a queue whose metadata were not removed, or give it room again. The caller holds Group.following.
func (g *Group) undelete(id queue.ID) {
	c := g.hooks.Catalog()
	q := g.own(c, id)
	if q == nil || !g.reconciled {
		return
	}
	var b queue.Batch
	if g.removing[id] { // it has also ended, and must not stay without room if that removal fails
		b.Add(&queue.Delete{Queue: id})
		g.proposeOwn(&b)
		return
	}
	b.Add(declare(q))
	if g.mayConfigure(c) { // otherwise markMetadataCurrent does
		b.Add(&queue.Configure{Queue: id, Config: *q.Config})
	}
	g.proposeOwn(&b)
}

// seemsDeleted reports whether the machine lacks a queue, or has it refuse everything.
func (g *Group) seemsDeleted(id queue.ID) bool {
	config, known := g.set.Config(id)
	return !known || config == withoutRoom(config)
}

// forgetUndeleted drops the deletions of queues that an earlier leader has begun anew, such as those in a replayed log. They would hold
// back policies. The caller holds Group.following.
func (g *Group) forgetUndeleted() {
	maps.DeleteFunc(g.deletions, func(id queue.ID, _ *deletion) bool { return !g.seemsDeleted(id) })
}

// restore replaces the machine's state by a snapshot, and records the deletions that this member has skipped with it.
func (g *Group) restore(r io.Reader) error {
	before := slices.DeleteFunc(g.set.IDs(), g.seemsDeleted)
	g.set.Clear()
	if err := g.set.Restore(r); err != nil {
		return err
	}
	for _, id := range append(before, g.declaredByLeaders()...) {
		if g.seemsDeleted(id) {
			g.deleted(id)
		}
	}
	return nil
}

// declaredByLeaders returns the queues of the Catalog that a leader is known to have declared, except those that are meant to have no room.
func (g *Group) declaredByLeaders() (ids []queue.ID) {
	c := g.hooks.Catalog()
	if c == nil {
		return nil
	}
	for q := range c.Machines {
		if q.Group == g.ID && q.Revision <= g.set.Configured() && *q.Config != withoutRoom(*q.Config) {
			ids = append(ids, queue.ID(q.ID))
		}
	}
	return ids
}
