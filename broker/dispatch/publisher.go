// Package dispatch carries commands to the groups, and is the single door for every publish, whatever its source.
//
//  1. Publisher.Exchange finds the exchange and checks that the publisher may use it.
//  2. Publisher.Route returns the queues, from a cache while neither key nor Catalog has changed.
//  3. Publisher.Publish appends the message once per group to that group's open batch.
//  4. Door.Flush submits the batches at the end of a burst; Door.Wait blocks the session while too much is in flight.
package dispatch

import (
	"bytes"
	"time"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Publisher publishes for one session. owner: the session's reader
type Publisher struct {
	*Door
	principal topology.Actor
	vhost     string
	Own       bool         // the broker itself publishes, and may use internal exchanges
	Early     bool         // groups may deliver transient messages without confirms before they are on the disk
	Board     *stats.Board // receives the exchanges' counts, if not nil
	Old       func() bool  // reports that groups are in a format before format.V3. Nil: they are not
	catalog   func() *topology.Catalog

	// Fits reports whether the messages are sealed as a vhost needs it. If not, theirs was deleted, and another has its name. Nil: they are.
	Fits func(*topology.VHost) bool

	seen   *topology.Catalog // the Catalog that the caches below are valid for
	known  map[string]*cachedExchange
	last   *cachedExchange
	routes int
	since  time.Time // when Age began to count uses; zero: the caches are not large
	uses   int       // calls of Route

	counted []*cachedExchange // exchanges with unflushed counts

	met      map[queue.ID]bool // the queues that were sent numbered messages
	metAlive int               // how many were left when the deleted ones were last removed
}

// cachedExchange is an exchange that may be published to, with its cached routes.
type cachedExchange struct {
	*topology.Exchange
	vhost   *topology.VHost
	routes  map[string]*routing.Route
	lastKey []byte
	last    *routing.Route
	shared  *stats.Shared
	in, out uint64 // messages and copies since the last FlushCounts
}

// routesKept limits a session's route cache, which is cleared when full. A route counts once more for every routeQueues queues on it.
const (
	routesKept  = 4096
	routeQueues = 64
)

// Caches of more than routesLasting routes and exchanges are dropped after a routesTime with fewer than routeUses messages for each. So those
// of all sessions together grow with the rate of messages, and not with the number of keys that were ever used.
const (
	routesLasting = 32
	routesTime    = time.Second
	routeUses     = 8
)

// NewPublisher makes a Publisher for a user in a vhost.
func NewPublisher(door *Door, principal topology.Actor, vhost string, catalog func() *topology.Catalog) *Publisher {
	return &Publisher{Door: door, principal: principal, vhost: vhost, catalog: catalog}
}

// Forget drops the caches, between two messages: for a principal whose permissions have changed, or to free their memory.
func (p *Publisher) Forget() {
	p.seen, p.known, p.last, p.routes, p.since = nil, nil, nil, 0, time.Time{}
}

// Caches reports whether there is anything to Forget.
func (p *Publisher) Caches() bool { return p.seen != nil }

// Large reports whether the caches hold more than a session may keep for good.
func (p *Publisher) Large() bool { return p.size() > routesLasting }

func (p *Publisher) size() int { return p.routes + len(p.known) }

// Age drops large caches that are not used enough, between two messages.
func (p *Publisher) Age(now time.Time) {
	switch {
	case !p.Large(), now.Sub(p.since) < routesTime:
	case p.since.IsZero() || p.uses >= routeUses*p.size():
		p.since, p.uses = now, 0
	default:
		p.Forget()
	}
}

// Rest releases outdated routes, between two messages. They keep their whole Catalog alive, and the next message may be months away.
func (p *Publisher) Rest() {
	if p.seen != p.catalog() {
		p.Forget()
	}
}

// Exchange finds the exchange to publish to. name is borrowed.
func (p *Publisher) Exchange(name []byte) (*topology.Exchange, *protocol.Error) {
	if c := p.catalog(); c != p.seen {
		p.Forget()
		p.seen, p.known = c, map[string]*cachedExchange{}
	}
	if p.last != nil && p.last.Name == string(name) {
		return p.last.Exchange, nil
	}
	if k := p.known[string(name)]; k != nil {
		p.last = k
		return k.Exchange, nil
	}
	if refusal := p.principal.Authorize(p.seen, p.vhost, topology.Write, "exchange", string(name)); refusal != nil {
		return nil, refusal
	}
	v := p.seen.VHost(p.vhost)
	if v == nil || p.Fits != nil && !p.Fits(v) {
		return nil, protocol.NotFound("no vhost '%s'", p.vhost)
	}
	x := v.Exchange(string(name))
	if x == nil {
		return nil, protocol.NotFound("no exchange '%s' in vhost '%s'", name, p.vhost)
	}
	if x.Internal && !p.Own {
		return nil, protocol.AccessRefused("cannot publish to internal exchange '%s' in vhost '%s'", name, p.vhost)
	}
	p.last = &cachedExchange{Exchange: x, vhost: v, routes: map[string]*routing.Route{}}
	p.known[x.Name] = p.last
	return x, nil
}

// VHost returns the vhost of the exchange that Exchange returned last.
func (p *Publisher) VHost() *topology.VHost { return p.last.vhost }

// Route returns where a message with this key goes from the exchange that Exchange returned last, or rejects a key that the user may not
// use there. key, more and properties are borrowed. For seed, see matching.Message.
func (p *Publisher) Route(key []byte, more []string, properties protocol.Properties, seed uint64) (*routing.Route, *protocol.Error) {
	k := p.last
	p.uses++
	if len(more) == 0 {
		if k.last != nil && (k.last.AnyKey || bytes.Equal(k.lastKey, key)) {
			return k.last, nil
		}
		if r := k.routes[string(key)]; r != nil {
			k.last, k.lastKey = r, append(k.lastKey[:0], key...)
			return r, nil
		}
	}
	m := routing.Message{Key: string(key), Properties: properties, Seed: seed, More: more}
	if refusal := p.allowKeys(k, &m); refusal != nil {
		return nil, refusal
	}
	m.Headers, _ = properties.Headers()
	r := routing.Find(k.vhost, k.Exchange, &m)
	if r.Kept {
		p.remember(k, m.Key, r)
	}
	return r, nil
}

// allowKeys checks the topic permissions, which only topic exchanges have.
func (p *Publisher) allowKeys(k *cachedExchange, m *routing.Message) *protocol.Error {
	if k.Type != "topic" {
		return nil
	}
	if refusal := p.principal.AuthorizeTopic(p.seen, p.vhost, topology.Write, k.Name, m.Key); refusal != nil {
		return refusal
	}
	for _, key := range m.More {
		if refusal := p.principal.AuthorizeTopic(p.seen, p.vhost, topology.Write, k.Name, key); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (p *Publisher) remember(k *cachedExchange, key string, r *routing.Route) {
	if p.routes >= routesKept {
		for _, other := range p.known {
			clear(other.routes)
		}
		p.routes = 0
	}
	p.routes++
	for i := range r.Groups {
		p.routes += len(r.Groups[i].Queues) / routeQueues
	}
	k.routes[key] = r
	k.last, k.lastKey = r, append(k.lastKey[:0], key...)
}

// Publish appends a message to the open batch of every group on its route; each group answers once. number is the message's sequence number
// on its channel, 0 if it needs no confirm. The message is borrowed only until Publish returns.
func (p *Publisher) Publish(channel uint16, number uint64, r *routing.Route, m *message.Message) error {
	var copies, spread int
	for i := range r.Groups {
		g := &r.Groups[i]
		backend, err := p.Backend(g.Group)
		if err != nil {
			return err
		}
		if m.Flags&message.FlagProducer != 0 && !p.old() {
			p.meet(g.Queues)
			p.tellUnsent(backend, m.Sequence)
		}
		backend.batch.CountElsewhere(i > 0 && p.Counting()) // the first group counts it
		backend.batch.Share(len(g.Queues) > 1 && !p.old())
		if backend.prepareLong(m) {
			p.long = true
		}
		before := backend.batch.Spread()
		if number == 0 && p.Early && queue.Expendable(m) && !r.Held && g.Early(p.catalog()) {
			backend.sendEarly(channel, g.Queues, m)
		} else {
			backend.SendMessage(channel, number, g.Queues, m)
		}
		copies, spread = copies+len(g.Queues), spread+backend.batch.Spread()-before
	}
	p.load(copies, spread)
	return nil
}

func (p *Publisher) old() bool { return p.Old != nil && p.Old() }

// Traced reports whether the vhost traces messages published to the exchange that Exchange returned last.
func (p *Publisher) Traced() bool { return p.last.vhost.Tracing }

// Count counts a message that takes a route from the exchange that Exchange returned last.
func (p *Publisher) Count(r *routing.Route) {
	k := p.last
	if k.in == 0 {
		p.counted = append(p.counted, k)
	}
	k.in++
	k.out += r.Copies()
}

// FlushCounts adds the counts gathered since the last call to the Board.
func (p *Publisher) FlushCounts() {
	for _, k := range p.counted {
		if k.shared == nil && p.Board != nil {
			k.shared = p.Board.Exchange(p.vhost, k.Name)
		}
		if k.shared != nil {
			k.shared.Add(&stats.Counts{stats.PublishIn: k.in, stats.PublishOut: k.out})
			p.Board.Flow.Routed.Add(k.out)
		}
		k.in, k.out = 0, 0
	}
	clear(p.counted)
	p.counted = p.counted[:0]
}
