package forward

import (
	"errors"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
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

// Replay sends the messages in an exchange's recent history to the destination of a new binding, with additional flags. It runs on the
// goroutine of g, which holds them in s. They go through a door, so that they survive a leader change of the target queues.
func Replay(env *Env, g *group.Group, s *queue.Set, x *topology.Exchange, e *topology.Edge, flags uint16, door *dispatch.Door) {
	c := env.Catalog()
	v := c.VHost(x.VHost)
	if v == nil || replaced(c, x.VHost, queue.ID(x.Memory.ID), e.Revision) {
		return
	}
	p, err := env.Keys.Pairs().Of(v)
	if err != nil {
		env.Logger.Error().Err(err).Str("exchange", x.Name).Msg("nothing is replayed")
		return
	}
	s.Ready(queue.ID(x.Memory.ID), func(span oplog.Span) bool {
		data, err := g.Read(span)
		var m message.Message
		if err == nil {
			err = p.Parse(data, x.Memory.ID, &m)
			m.Sealer = p.Sealer
		}
		if err != nil {
			env.Logger.Error().Err(err).Str("exchange", x.Name).Msg("a remembered message cannot be read")
			return true
		}
		m.Flags |= flags
		env.deliver(v, e, &m, s.Format() < format.V3, door)
		return true
	})
}

// deliver sends one message to the destination of a binding.
func (env *Env) deliver(v *topology.VHost, e *topology.Edge, m *message.Message, old bool, door *dispatch.Door) {
	m.Flags &^= message.FlagProducer | message.FlagLetter
	route := &routing.Route{}
	if e.ToExchange {
		if x := v.Exchange(e.Destination); x != nil {
			route = find(v, x, m, "", 0)
		}
	} else if q := v.Queue(e.Destination); q != nil {
		route.Groups = []routing.GroupQueues{{Group: q.Group, Queues: []queue.ID{queue.ID(q.ID)}}}
	}
	route.Hold(m, old)
	for _, to := range route.Groups {
		backend, err := door.Backend(to.Group)
		if err == nil {
			backend.SendMessage(1, 0, to.Queues, m)
			err = door.Flush()
		}
		if err != nil && !errors.Is(err, dispatch.ErrRefused) { // refusals are counted elsewhere
			env.Logger.Warn().Err(err).Str("destination", e.Destination).Msg("a remembered message was not taken")
		}
	}
}
