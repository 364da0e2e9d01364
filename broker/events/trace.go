package events

import (
	"bytes"

	"github.com/warrenmq/warren/broker/property"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// Passing is a message in transit, for the firehose. Its slices are borrowed.
type Passing struct {
	VHost, User, Connection string
	Revision                int64 // of a Catalog that had the vhost: a later one of its name gets no trace
	Channel                 uint16
	Exchange, RoutingKey    []byte
	Hidden                  []string // the keys of BCC, which Properties no longer has
	Properties              protocol.Properties
	Body                    []byte
}

// Traced reports whether tracing is enabled for a vhost.
func (a *Announcer) Traced(vhost string) bool {
	if a == nil {
		return false
	}
	v := a.Catalog().VHost(vhost)
	return v != nil && v.Tracing
}

// Published traces an incoming message and the queues it is routed to.
func (a *Announcer) Published(p *Passing, queues []string) {
	if string(p.Exchange) == traceExchange || !a.hasBindings(p.VHost, traceExchange) {
		return
	}
	a.trace(p, "publish."+string(p.Exchange), protocol.Field{Key: "routed_queues", Value: protocol.ArrayOf(queues)})
}

// Delivered traces an outgoing message.
func (a *Announcer) Delivered(p *Passing, queue string, redelivered bool) {
	if string(p.Exchange) == traceExchange || !a.hasBindings(p.VHost, traceExchange) {
		return
	}
	again := int32(0)
	if redelivered {
		again = 1
	}
	a.trace(p, "deliver."+queue, protocol.Field{Key: "redelivered", Value: again})
}

// trace enqueues a trace message, blocking until there is space.
func (a *Announcer) trace(p *Passing, key string, more protocol.Field) {
	list := protocol.PropertyList{Present: protocol.FlagHeaders, Headers: protocol.Table{
		{Key: "exchange_name", Value: string(p.Exchange)},
		{Key: "routing_keys", Value: protocol.ArrayOf(append(routing.Keys(p.RoutingKey, p.Properties), p.Hidden...))},
		{Key: "properties", Value: properties(p.Properties)},
		{Key: "node", Value: a.Name},
		{Key: "vhost", Value: p.VHost},
		{Key: "connection", Value: p.Connection},
		{Key: "channel", Value: int32(p.Channel)},
		{Key: "user", Value: p.User},
		more,
	}.Raw()}
	one := announcement{vhost: p.VHost, exchange: traceExchange, key: check.Shortened(key), props: list.Append(nil), body: p.Body, revision: p.Revision}
	if a.room.Acquire(a.ctx, one.size()) != nil {
		return // closed
	}
	one.body = bytes.Clone(p.Body)
	select {
	case a.pending <- one:
	case <-a.ctx.Done():
	}
}

// properties returns a message's properties as a table.
func properties(p protocol.Properties) protocol.Table {
	t := protocol.Table{}
	for name, value := range property.Of(p) {
		switch v := value.(type) {
		case protocol.RawTable:
			value = v.Decode()
		case uint8:
			value = int32(v)
		case uint64:
			value = int64(v)
		}
		t = append(t, protocol.Field{Key: name, Value: value})
	}
	return t
}
