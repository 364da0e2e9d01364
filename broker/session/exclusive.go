package session

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// A declaration that the metadata store has not answered in time may still take effect. If its queue is exclusive, it has to go with its connection
// all the same: the connection finds it when it ends, or DropOwnerless does when it comes later than that.

// doubtExclusive notes that a declaration has failed whose exclusive queue may yet appear.
func (r *reader) doubtExclusive(d *topology.QueueDeclaration) {
	if q := r.queue(topology.CleanName(d.Name)); d.Exclusive && r.env.Replicated && (q == nil || q.Owner == r.owner()) {
		r.order(func(w *writer) { w.ownsMore = true })
	}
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

// DropOwnerless has new exclusive queues of this node deleted whose connections have ended. It does not wait.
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
