package session

import (
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// mayRoute reports whether the Catalog is fresh enough to route the channel's message: it must not lack a queue or binding that any client
// was told exists. One check per burst suffices, because whatever the client knew when it published was acknowledged before the burst was
// read.
func (r *reader) mayRoute(c *channel) bool {
	known := r.env.MayRoute == nil || r.looked && !r.outdated
	return known || r.ownQueue(c) || r.catchUp()
}

// catchUp waits, at most once per burst, until the Catalog contains every change that was acknowledged to any client. It returns false if
// that cannot be established.
func (r *reader) catchUp() bool {
	if r.env.MayRoute == nil {
		return true
	}
	if !r.looked {
		r.looked, r.outdated = true, !r.env.MayRoute(r.Session.torn)
	}
	return !r.outdated
}

// mayChange catches up as the Editor does, or fails the channel. It is for a change whose preparation depends on the Catalog.
func (r *reader) mayChange(c *channel, id protocol.MethodID) bool {
	r.postOrders() // earlier replies need not wait
	err := r.env.Editor.CatchUp(r.acting())
	if err != nil {
		r.fail(c, asRefusal(err), id)
	}
	return err == nil
}

// ownQueue reports whether a message goes only to an exclusive queue of this node, regardless of declarations on other nodes.
func (r *reader) ownQueue(c *channel) bool {
	ct := &c.content
	if len(ct.Exchange) > 0 || !r.exclusiveHere(r.queue(string(ct.RoutingKey))) {
		return false
	}
	headers, _ := ct.properties.Headers()
	_, copied := headers.Lookup("CC")
	_, hidden := headers.Lookup("BCC")
	return !copied && !hidden
}

// exclusiveHere reports whether q, which may be nil, is an exclusive queue of this node.
func (r *reader) exclusiveHere(q *topology.Queue) bool {
	return q != nil && q.Exclusive && q.Owner.Node == r.env.Node
}

// rejectUnrouted rejects a message that this node cannot route, as if its group were unavailable. Without confirms or a transaction the
// message is dropped.
func (r *reader) rejectUnrouted(c *channel) {
	c.content.body = nil
	switch {
	case c.tx != nil:
		c.tx.refused = true
	case c.confirm:
		r.unsent(c.content.properties)
		number := c.next
		c.next++
		r.orderPassable(func(w *writer) { w.refusedPublish(c.number, 0, number, 1) })
	}
}

// partialCommitError returns the error for a commit that cannot be carried out in full.
func partialCommitError() *protocol.Error {
	return protocol.PreconditionFailed("partial tx completion")
}
