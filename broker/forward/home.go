package forward

import (
	"math"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// Home is where a dead letter was before it was first dead-lettered.
type Home struct {
	Queue    string // in which it died
	Exchange string // that it came through
	Key      string // with which it was published
}

// HomeOf reads a message's home from its headers. ok is false if it was never dead-lettered, or if its publisher has forged an impossible home.
func HomeOf(m *message.Message) (h Home, ok bool) {
	headers, _ := protocol.Properties(m.Props).Headers()
	text := func(name string) string {
		value, _ := headers.Lookup(name)
		b, _ := value.Bytes()
		return string(b)
	}
	h = Home{Queue: text("x-first-death-queue"), Exchange: text("x-first-death-exchange"), Key: string(m.RoutingKey)}
	deaths, _ := headers.Lookup("x-death")
	list, _ := deaths.Array()
	for one := range list.Each { // the newest first
		died, _ := one.Table()
		name, _ := died.Lookup("queue")
		if b, _ := name.Bytes(); h.Queue != "" && string(b) != h.Queue {
			continue
		}
		keys, _ := died.Lookup("routing-keys")
		all, _ := keys.Array()
		for key := range all.Each {
			b, _ := key.Bytes()
			h.Key = string(b)
			break
		}
	}
	return h, h.Queue != "" && max(len(h.Exchange), len(h.Key)) <= math.MaxUint8
}

// deathMarks are the headers that record a message's dead-lettering and delivery history.
var deathMarks = []string{
	"x-death", "x-first-death-reason", "x-first-death-queue", "x-first-death-exchange", "x-last-death-reason", "x-last-death-queue",
	"x-last-death-exchange", "x-delivery-count",
}

// Revive restores a dead letter to its state before dead-lettering, except for its expiration.
func Revive(m *message.Message) {
	if h, died := HomeOf(m); died {
		m.Exchange, m.RoutingKey = []byte(h.Exchange), []byte(h.Key)
	}
	m.Flags &^= message.FlagCounts | message.FlagExpiration | message.FlagRekeyed
	properties := protocol.Properties(m.Props)
	if raw, has := properties.Headers(); has {
		headers := drop(raw.Decode(), deathMarks...)
		m.Props = protocol.AppendWithHeaders(nil, properties, headers.Raw()) // if none is left, the property is removed
	}
	if _, expires := protocol.Properties(m.Props).Expiration(); expires {
		m.Props = protocol.AppendWithout(nil, protocol.Properties(m.Props), protocol.FlagExpiration)
	}
}

// move proposes a job's message to its new queues. If none of them is left, or only hidden ones that may lead nowhere, it goes back to its queue.
func (f *Forwarder) move(c *topology.Catalog, from *queue.Origin, m *message.Message, l *fetched) letter {
	route, vhost := &routing.Route{}, from.VHost
	for _, id := range l.To.Queues {
		q := c.QueueByID(uint64(id))
		if q == nil {
			continue
		}
		vhost = q.VHost // the same for all
		route.Held = route.Held || q.Hidden()
		route.Delays = route.Delays || q.Config.Type == queue.Relay && !q.Config.Dedup
		at := slices.IndexFunc(route.Groups, func(g routing.GroupQueues) bool { return g.Group == q.Group })
		if at < 0 {
			at = len(route.Groups)
			route.Groups = append(route.Groups, routing.GroupQueues{Group: q.Group})
		}
		route.Groups[at].Queues = append(route.Groups[at].Queues, id)
	}
	if l.To.Home {
		Revive(m)
	}
	if l.To.Publish {
		m.Exchange = []byte(check.Shortened(l.To.Exchange))
	}
	if l.To.KeySet {
		m.RoutingKey = []byte(check.Shortened(l.To.Key))
		m.Flags, m.Hidden = m.Flags&^message.FlagHidden|message.FlagRekeyed, nil // jobs exist only from format.V3 on
	}
	if !arrives(c, route, m) {
		return letter{back: true}
	}
	p, err := f.pairs.Of(c.VHost(vhost))
	if err != nil { // sealing.Keys.Watch logs it, or the next attempt finds the vhost deleted
		return letter{refused: true, keep: true}
	}
	m.Sealer = p.Sealer
	m.Flags &^= message.FlagProducer | message.FlagLetter
	if !l.Flagged {
		m.Flags &^= message.FlagRedelivered
	}
	m.Deliveries, m.Acquired = 0, 0
	return f.gather(route, m, from, l.Number, letter{keep: true})
}
