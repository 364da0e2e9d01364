package forward

import (
	"errors"
	"slices"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// inherited is the flags that a dead letter keeps from the message: all those that still match its properties.
const inherited = message.FlagPersistent | message.FlagHighest | message.FlagDedup | message.FlagFilter | message.FlagRekeyed

// publish rewrites a dead letter, routes it, and proposes it to every group on its route. The letters of a deleted queue need not arrive:
// if no target accepts them, they would be retried for ever.
func (f *Forwarder) publish(from *queue.Origin, l *fetched) letter {
	sent := letter{keep: from.Config.AtLeastOnce && !from.Ended}
	var m message.Message
	if opened, waits := f.open(from, l, &m); !opened {
		return letter{refused: waits, keep: waits}
	}
	c := f.env.Catalog()
	if l.To != nil {
		return f.move(c, from, &m, l)
	}
	if l.Reason == queue.Due {
		return f.release(c, from, &m, l.Number)
	}
	if !from.Config.DeadLetter { // the exchange was unset, and formats before format.V3 do not remember it
		return letter{}
	}
	d := death{
		queue: from.Name, reason: l.Reason, exchange: string(m.Exchange), keys: publicKeys(&m),
		time: uint64(f.env.Clock() / 1000),
	}
	deaths, props := d.record(&m)
	route := f.route(c, from, &m, props, deaths, l.Number)
	key := m.RoutingKey
	if from.Config.DeadLetterKeySet {
		key = []byte(from.Config.DeadLetterKey)
	}
	replied := from.Config.DeadLetterExchange == "" && f.env.Reply(from.VHost, &message.Message{RoutingKey: key, Props: props, Body: m.Body, Sealer: m.Sealer})
	if route.Empty() {
		sent.refused = !replied // this matters only for a letter that must arrive
		return sent
	}
	copied := message.Message{
		Head: message.Head{
			Flags: m.Flags&inherited | message.FlagCounts, Priority: m.Priority, Deliveries: l.Deliveries, Acquired: l.Acquired,
			Dedup: m.Dedup, Filter: m.Filter,
		},
		Exchange: []byte(check.Shortened(from.Config.DeadLetterExchange)), RoutingKey: key, Props: props, Body: m.Body, Sealer: m.Sealer,
	}
	if l.Flagged {
		copied.Flags |= message.FlagRedelivered
	}
	if from.Config.DeadLetterKeySet && from.Format >= format.V3 {
		copied.Flags |= message.FlagRekeyed
	}
	if len(m.Hidden) > 0 && !from.Config.DeadLetterKeySet {
		copied.Flags |= m.Flags & (message.FlagHidden | message.FlagManyHidden)
		copied.Hidden = m.Hidden
	}
	return f.propose(route, &copied, from, l.Number, sent)
}

// propose submits a letter to the groups on its route, in a separate batch for each part.
func (f *Forwarder) propose(route *routing.Route, m *message.Message, from *queue.Origin, number uint64, sent letter) letter {
	route.Hold(m, from.Format < format.V3)
	m.Flags |= message.FlagLetter
	m.Letter = message.Letter{Source: from.Source, Number: number, Floor: from.Floor}
	o := f.queues[from.ID]
	parts := f.partsOf(route, o, number)
	sent.parts = parts[:0]
	for _, p := range parts {
		var b queue.Batch
		b.Publish(p.channel, number, p.queues, m)
		to, err := f.env.Groups.Handle(p.group)
		if err == nil {
			f.number++
			err = to.Propose(oplog.Batch{From: oplog.Origin{Node: o.key.Node, Session: o.key.Session, Seq: f.number}, Data: b.Bytes()})
		}
		if err != nil { // temporary: the letter stays in the outbox until then
			f.notTaken(err, p.group)
			sent.refused, sent.keep = true, true
			continue
		}
		if share := min(to.Share(), dispatch.Window); len(sent.parts) == 0 || share < sent.share {
			sent.share = share
		}
		sent.parts, sent.bytes = append(sent.parts, p), sent.bytes+b.Spread()
	}
	return sent
}

// notTaken logs why a group accepts nothing, once until a different group fails.
func (f *Forwarder) notTaken(err error, group uint64) {
	if errors.Is(err, dispatch.ErrRefused) || f.failing == group {
		return
	}
	f.failing = group
	f.env.Logger.Warn().Err(err).Uint64("group", group).Msg("dead letters are not taken, and wait in their outbox")
}

// route finds where a dead letter goes: through the dead-letter exchange, by the configured key or else by all keys it was published with.
// If a cycle leads through a deduplicating exchange, that exchange does not hold the letter, since it would release it into the cycle.
func (f *Forwarder) route(c *topology.Catalog, from *queue.Origin, m *message.Message, props []byte, deaths protocol.Array, number uint64) *routing.Route {
	v := c.VHost(from.VHost)
	x := v.Exchange(from.Config.DeadLetterExchange)
	if x == nil {
		return &routing.Route{}
	}
	want := routing.NewMessage(string(m.RoutingKey), props)
	want.Seed = seedOf(from, number)
	if from.Config.DeadLetterKeySet {
		want.Key = from.Config.DeadLetterKey
	} else {
		want.More = MoreKeys(m)
	}
	route, _ := withoutCycles(c, routing.Find(v, x, want), deaths)
	if route.Held {
		want.Through = true
		if through, cut := withoutCycles(c, routing.Find(v, x, want), deaths); cut {
			return through
		}
	}
	return route
}

// seedOf has a random exchange choose the same queue whenever a letter is sent: only that queue can recognise a copy. The odd factor keeps
// the letters of neighbouring sources apart.
func seedOf(from *queue.Origin, number uint64) uint64 { return from.Source*0x9e3779b97f4a7c15 + number }

// MoreKeys returns the routing keys of a stored message other than its own: CC and BCC.
func MoreKeys(m *message.Message) []string { return append(publicKeys(m)[1:], m.HiddenKeys()...) }

// publicKeys returns the routing keys that clients may see: the message's own and CC, unless a queue or a job has replaced them.
func publicKeys(m *message.Message) []string {
	if m.Flags&message.FlagRekeyed != 0 {
		return []string{string(m.RoutingKey)}
	}
	return routing.Keys(m.RoutingKey, m.Props, "CC")
}

// withoutCycles removes the queues from a route to which the message would return without a client having rejected it in between. The
// hidden queue of an exchange is never removed, though it may have the same name as such a queue. cut reports whether any was removed.
func withoutCycles(c *topology.Catalog, route *routing.Route, deaths protocol.Array) (kept *routing.Route, cut bool) {
	cycle := map[string]bool{}
	for _, value := range deaths {
		entry, _ := value.(protocol.Table)
		if reason, _ := entry.Get("reason"); reason == queue.Rejected.String() {
			break
		}
		if name, ok := entry.Get("queue"); ok {
			text, _ := name.(string)
			cycle[text] = true
		}
	}
	if len(cycle) == 0 {
		return route, false
	}
	kept = &routing.Route{Held: route.Held, Delays: route.Delays}
	for _, g := range route.Groups {
		all := len(g.Queues)
		g.Queues = slices.DeleteFunc(slices.Clone(g.Queues), func(id queue.ID) bool {
			q := c.QueueByID(uint64(id))
			return q != nil && !q.Hidden() && cycle[q.Name]
		})
		cut = cut || len(g.Queues) < all
		if len(g.Queues) > 0 {
			kept.Groups = append(kept.Groups, g)
		}
	}
	return kept, cut
}
