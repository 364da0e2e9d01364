package forward

import (
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/format"
)

// inherited is the flags that a dead letter keeps from the message: all those that still match its properties.
const inherited = message.FlagPersistent | message.FlagHighest | message.FlagDedup | message.FlagFilter | message.FlagRekeyed

// publish rewrites a dead letter, routes it, and gathers it for every group on its route. The letters of a deleted queue need not arrive:
// if no target accepts them, they would be retried for ever.
func (f *Forwarder) publish(from *queue.Origin, l *fetched) letter {
	sent := letter{keep: from.Config.AtLeastOnce && !from.Ended}
	var m message.Message
	if opened, waits := f.open(from, l, &m); !opened {
		return letter{refused: waits, keep: waits}
	}
	c := f.env.Catalog()
	if l.Flagged {
		m.Flags |= message.FlagRedelivered
	}
	if l.To != nil {
		return f.move(c, from, &m, l)
	}
	if o := f.queues[from.ID]; o != nil && replaced(c, from.VHost, from.ID, o.listed) {
		return letter{}
	}
	if l.Reason == queue.Due {
		return f.release(c, from, &m, l.Number)
	}
	if !from.Config.DeadLetter { // the exchange was unset, and formats before format.V3 do not remember it
		return letter{}
	}
	props, route := f.rewrite(c, from, &m, l)
	key := m.RoutingKey
	if from.Config.DeadLetterKeySet {
		key = []byte(from.Config.DeadLetterKey)
	}
	replied := from.Config.DeadLetterExchange == "" &&
		f.env.Reply(from.VHost, &message.Message{RoutingKey: key, Props: props, Body: m.Body, Sealer: m.Sealer}, moreKeysOfLetter(from, &m))
	if route.Empty() {
		sent.refused = !replied // this matters only for a letter that must arrive
		return sent
	}
	copied := message.Message{
		Flags: m.Flags&inherited | message.FlagCounts, Priority: m.Priority, Deliveries: l.Deliveries, Acquired: l.Acquired,
		Dedup: m.Dedup, Filter: m.Filter,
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
	if sent.keep && !arrives(c, route, &copied) {
		return letter{refused: true, keep: true}
	}
	return f.gather(route, &copied, from, l.Number, sent)
}

// replaced reports whether a queue that existed at a revision is gone, and another vhost has the name of its own.
func replaced(c *topology.Catalog, vhost string, id queue.ID, revision int64) bool {
	return c.Revision != revision && c.VHost(vhost).NewerThan(revision) && c.QueueByID(uint64(id)) == nil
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
	want.Seed, want.More = seedOf(from, number), moreKeysOfLetter(from, m)
	if from.Config.DeadLetterKeySet {
		want.Key = from.Config.DeadLetterKey
	}
	route, _ := withoutCycles(c, routing.Find(v, x, want), deaths)
	if !route.Held {
		return route
	}
	want.Through = true
	if through, cut := withoutCycles(c, routing.Find(v, x, want), deaths); cut {
		return through
	}
	return route
}

// arrives is routing.Route.Arrives for a message as it is sent.
func arrives(c *topology.Catalog, route *routing.Route, m *message.Message) bool {
	return !route.Empty() && (!route.Held || route.Arrives(c, routable(m)))
}

// seedOf has a random exchange choose the same queue whenever a letter is sent: only that queue can recognise a copy. The odd factor keeps
// the letters of neighbouring sources apart.
func seedOf(from *queue.Origin, number uint64) uint64 { return from.Source*0x9e3779b97f4a7c15 + number }

// MoreKeys returns the routing keys of a stored message other than its own: CC and BCC.
func MoreKeys(m *message.Message) []string { return append(publicKeys(m)[1:], m.HiddenKeys()...) }

// moreKeysOfLetter is MoreKeys for a dead letter, which has none if its queue gives it a key.
func moreKeysOfLetter(from *queue.Origin, m *message.Message) []string {
	if from.Config.DeadLetterKeySet {
		return nil
	}
	return MoreKeys(m)
}

// publicKeys returns the routing keys that clients may see: the message's own and CC, unless a queue or a job has replaced them.
func publicKeys(m *message.Message) []string {
	if m.Flags&message.FlagRekeyed != 0 {
		return []string{string(m.RoutingKey)}
	}
	return routing.Keys(m.RoutingKey, m.Props)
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
	kept = &routing.Route{Kept: route.Kept, Held: route.Held, Delays: route.Delays}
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
