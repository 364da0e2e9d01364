package forward

import (
	"bytes"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// rewritten holds the new headers and the route of the last dead letter. Neighbours in an outbox tend to have the same.
type rewritten struct {
	cause    cause
	envelope envelope

	deaths  protocol.Array
	headers protocol.RawTable
	route   *routing.Route
	props   []byte
}

// cause is what headers and route depend on, besides the envelope.
type cause struct {
	catalog *topology.Catalog
	from    *queue.Origin
	reason  queue.Reason
	time    uint64 // seconds
	flags   uint16
	expires bool
}

// envelope is the parts of a message that its new headers and its route depend on.
type envelope [5][]byte

func envelopeOf(m *message.Message) (e envelope, expires bool) {
	headers, _ := protocol.Properties(m.Props).Headers()
	expiration, expires := protocol.Properties(m.Props).Expiration()
	return envelope{m.Exchange, m.RoutingKey, m.Hidden, headers, expiration}, expires
}

// changeTo reports whether a letter differs from the last one, and copies what differs: an unsealed letter is overwritten by the next.
func (r *rewritten) changeTo(c cause, e envelope) (changed bool) {
	changed, r.cause = r.cause != c, c
	for i, part := range e {
		if !bytes.Equal(part, r.envelope[i]) {
			changed, r.envelope[i] = true, append(r.envelope[i][:0], part...)
		}
	}
	return changed
}

// rewrite returns a dead letter's properties, borrowed until the next call, and its route.
func (f *Forwarder) rewrite(c *topology.Catalog, from *queue.Origin, m *message.Message, l *fetched) (props []byte, route *routing.Route) {
	r, now := &f.last, uint64(f.env.Clock()/1000)
	e, expires := envelopeOf(m)
	if r.changeTo(cause{c, from, l.Reason, now, m.Flags, expires}, e) {
		d := death{queue: from.Name, reason: l.Reason, exchange: string(m.Exchange), keys: publicKeys(m), time: now}
		deaths, headers := d.record(m)
		r.deaths, r.headers, r.route = deaths, protocol.AppendTable(r.headers[:0], headers), nil
	}
	r.props = appendDeadProperties(r.props[:0], m.Props, r.headers)
	if r.route == nil || !r.route.Kept {
		r.route = f.route(c, from, m, r.props, r.deaths, l.Number)
	}
	return r.props, r.route
}
