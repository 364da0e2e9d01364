package session

import (
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// mayRoute looks, once for what was read from the socket together, whether somebody may have been told of a queue or binding that
// the Catalog lacks. Whatever the client had heard when it published was said before it was read.
func (r *reader) mayRoute(c *channel) bool {
	known := r.env.MayRoute == nil || r.looked && !r.outdated
	return known || r.ownQueue(c) || r.catchUp()
}

// catchUp waits, once for what was read from the socket together, until the Catalog has everything that anybody was told is done. It gives false if
// that cannot be known.
func (r *reader) catchUp() bool {
	if r.env.MayRoute == nil {
		return true
	}
	if !r.looked {
		r.looked, r.outdated = true, !r.env.MayRoute(r.Session.torn)
	}
	return !r.outdated
}

// ownQueue reports whether a message goes to an exclusive queue of this node and nowhere else, whatever is declared elsewhere.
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

// exclusiveHere reports whether a queue, which may be nil, is an exclusive one of this node.
func (r *reader) exclusiveHere(q *topology.Queue) bool {
	return q != nil && q.Exclusive && q.Owner.Node == r.env.Node
}

// rejectUnrouted refuses a message that nobody here can route, as one for a group that takes nothing: without confirms it is dropped.
func (r *reader) rejectUnrouted(c *channel) {
	c.content.body = nil
	switch {
	case c.tx != nil:
		c.tx.refused = true
	case c.confirm:
		r.unsent(c.content.properties)
		number := c.next
		c.next++
		r.order(func(w *writer) { w.refusedPublish(c.number, 0, number, 1) })
	}
}

// unsent notes that a message was refused, if it is numbered.
func (r *reader) unsent(properties protocol.Properties) {
	headers, _ := properties.Headers()
	value, _ := headers.Lookup("x-producer-seq")
	if n, ok := sequence(value); ok && r.producer != 0 {
		r.door.Unsent(n)
	}
}

// sequence reads the number that a producer has given a message.
func sequence(value protocol.RawValue) (n uint64, ok bool) {
	number, ok := value.Int()
	return uint64(max(number, 0)), ok && number > 0
}

// partial is the refusal of a commit of which not everything can be done.
func partial() *protocol.Error { return protocol.PreconditionFailed("partial tx completion") }
