package forward

import (
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// release publishes a message that an exchange's relay has released to that exchange's bindings. An elapsed delay is negated, so that no
// other exchange delays the message again. A message from a deduplicating exchange is retried if a full queue rejects it: its publisher has
// a confirm, and a second publish would be dropped as a duplicate.
func (f *Forwarder) release(c *topology.Catalog, from *queue.Origin, m *message.Message, number uint64) letter {
	m.Flags &^= message.FlagDelay | message.FlagProducer | message.FlagLetter
	if !from.Config.Dedup {
		m.Props = negateDelay(m.Props)
	}
	v := c.VHost(from.VHost)
	x := v.Exchange(from.Config.RelayExchange)
	if x == nil {
		return letter{}
	}
	route := find(v, x, m, x.Name, seedOf(from, number))
	return f.gather(route, m, from, number, letter{keep: from.Config.Dedup})
}

// find routes a message unchanged. released names the exchange that must not hold it again.
func find(v *topology.VHost, x *topology.Exchange, m *message.Message, released string, seed uint64) *routing.Route {
	want := routable(m)
	want.Released, want.Seed = released, seed
	return routing.Find(v, x, want)
}

// routable returns the part of a stored message that routing uses.
func routable(m *message.Message) *routing.Message {
	want := routing.NewMessage(string(m.RoutingKey), m.Props)
	want.More = MoreKeys(m)
	return want
}

// negateDelay returns the properties with their x-delay negated.
func negateDelay(props []byte) []byte {
	properties := protocol.Properties(props)
	headers, _ := properties.Headers()
	ms, delayed := routing.Delay(headers)
	if !delayed {
		return props
	}
	return protocol.AppendWithHeaders(nil, properties, set(headers.Decode(), "x-delay", -int64(ms)).Raw())
}
