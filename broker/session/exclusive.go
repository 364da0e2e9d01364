package session

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// A declaration that timed out in the metadata store may still take effect. An exclusive queue created that way must be deleted with its
// connection like any other: teardown finds it, or DropOwnerless does if it appears later.

// noteUncertainExclusive records that a failed declaration may still create an exclusive queue.
func (r *reader) noteUncertainExclusive(d *topology.QueueDeclaration) {
	if q := r.queue(topology.CleanName(d.Name)); d.Exclusive && r.env.Replicated && (q == nil || q.Owner == r.owner()) {
		r.orderPassable(func(w *writer) { w.ownsMore = true })
	}
}

// pruneLeast is how many exclusive queues a connection lists before it looks for deleted ones.
const pruneLeast = 64

// own lists an exclusive queue. A queue can end without the connection's knowledge (auto-delete, expiry, the HTTP API), so those that are
// gone are dropped whenever the list has doubled.
func (w *writer) own(id uint64) {
	if len(w.exclusive) >= max(w.pruneAt, pruneLeast) {
		c := w.env.Editor.Catalog()
		maps.DeleteFunc(w.exclusive, func(id uint64, _ struct{}) bool { return c.QueueByID(id) == nil })
		w.pruneAt = 2 * len(w.exclusive)
	}
	w.exclusive[id] = struct{}{}
}

// owned returns the exclusive queues of the connection.
func (w *writer) owned() []uint64 {
	if v := w.env.Editor.Catalog().VHost(w.vhost); w.ownsMore && v != nil {
		for q := range v.Queues {
			if q.Exclusive && q.Owner == w.owner() {
				w.exclusive[q.ID] = struct{}{}
			}
		}
	}
	return slices.Collect(maps.Keys(w.exclusive))
}

// DropOwnerless schedules the deletion of this node's new exclusive queues whose connections have ended. It does not wait.
func (e *Env) DropOwnerless(change topology.Change) {
	for _, c := range change.Queues {
		q := c.After
		if q != nil && (c.Before == nil || c.Before.ID != q.ID) && q.Exclusive && q.Owner.Node == e.Node && Ends(e.Inboxes, q.Owner.Session) {
			e.Editor.DeleteLater(q.VHost, []uint64{q.ID})
		}
	}
}

// Ends reports whether a connection of this node is closing, or gone.
func Ends(inboxes *group.Inboxes, session uint64) bool {
	w, there := inboxes.Find(queue.SessionKey{Node: inboxes.Node(), Session: session}).(*writer)
	if !there {
		return true
	}
	select {
	case <-w.Session.torn:
		return true
	default:
		return w.closing.Load()
	}
}
