package session

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// How a connection is held back by the limits of its rates (limits.Rate). What a client does takes effect at once; then its channel
// rests until that is paid for: what comes for it meanwhile is kept, as for a channel that waits for an answer, and other channels,
// heartbeats and their acknowledgements go on. If too much is kept, nothing more is read.

// rates are the limits that a half of a connection counts toward. owner: that half
type rates struct {
	turn  int64 // of the Catalog that they are from
	known bool
	of    *ratesByKind // never changed, but replaced
	any   bool         // messages that this half passes on are limited
	sizes limits.Sizes
}

// ratesByKind are limits by what they limit.
type ratesByKind [topology.Rates][]*limits.Rate

// noRates are those of all connections that nothing limits.
var noRates ratesByKind

// restingMax bounds the frames kept for channels of a connection that has had to rest; then it is not read from.
const restingMax = 64 << 10

// publishLimits and deliverLimits are what each message counts toward that a half passes on.
var (
	publishLimits = []topology.Rate{topology.PublishRate, topology.PublishBytesRate, topology.StoredMessages, topology.StoredBytes}
	deliverLimits = []topology.Rate{topology.DeliverRate, topology.DeliverBytesRate}
)

// heed looks whether limits have changed, once for many messages.
func (p *rates) heed(s *Session, passing []topology.Rate) (changed bool) {
	c := s.env.Editor.Catalog()
	if p.known && p.turn == c.Turn {
		return false
	}
	p.known, p.turn, p.sizes = true, c.Turn, limits.SizesOf(c, s.principal.Name(), s.vhost)
	p.of = s.ratesHere(c)
	p.any = slices.ContainsFunc(passing, func(what topology.Rate) bool { return len(p.of[what]) > 0 })
	return true
}

// ratesHere returns the limits of the connection, its user and its vhost.
func (s *Session) ratesHere(c *topology.Catalog) *ratesByKind {
	found := &noRates
	add := func(what topology.Rate, rate *limits.Rate) {
		if rate == nil {
			return
		}
		if found == &noRates {
			found = &ratesByKind{}
		}
		found[what] = append(found[what], rate)
	}
	for what := range topology.Rates {
		if s.local && !what.Stored() {
			continue
		}
		add(what, s.env.Registry.Rates.Of(c, limits.Key{What: what, Of: limits.OfUser, Name: s.principal.Name()}))
		add(what, s.env.Registry.Rates.Of(c, limits.Key{What: what, Of: limits.OfVHost, Name: s.vhost}))
		add(what, s.own[what])
	}
	return found
}

// limitOwn gives a connection the limits that each has.
func (s *Session) limitOwn() {
	for what, limit := range s.env.ConnectionRates {
		if limit > 0 && !s.local {
			k := limits.Key{What: topology.Rate(what), Of: limits.OfConnection}
			s.own[what] = limits.NewRate(k, limit)
		}
	}
}

// take counts something that a channel has done.
func (r *reader) take(c *channel, what topology.Rate, n int, now time.Time) {
	c.debts = r.rates.take(c.debts, what, n, now)
}

// admitMessage counts a message that a channel publishes. It gives false if a limit forbids it, and a policy of its queue wants it refused.
// Without confirms nobody would hear of that: then the channel rests instead. The HTTP API does not wait: it is refused.
func (r *reader) admitMessage(c *channel, route *routing.Route) (admitted bool) {
	now, size := time.Now(), len(c.content.properties)+len(c.content.body)
	action := topology.DelayPublish
	bounds := r.bounds[:0]
	for _, what := range publishLimits {
		bounds = append(bounds, r.rates.of[what]...)
	}
	for _, q := range route.Paced {
		action = max(action, q.LimitAction())
		bounds = append(bounds, r.env.Registry.Rates.OfQueue(r.catalog(), q, topology.PublishRate, topology.PublishBytesRate)...)
	}
	r.bounds = bounds
	refuses := (action == topology.RejectPublish || r.local) && c.confirm
	if refuses && r.exceeds(bounds, now) {
		return false
	}
	for _, rate := range bounds {
		if due := takeFrom(rate, size, now); !refuses { // else the next message pays for it
			c.debts = append(c.debts, due)
		}
	}
	c.blocks = action == topology.BlockPublish
	r.pay(c)
	return true
}

// payReply counts a direct reply that a channel has published. It is stored nowhere, so no quota holds it.
func (r *reader) payReply(c *channel) {
	now := time.Now()
	r.take(c, topology.PublishRate, 1, now)
	r.take(c, topology.PublishBytesRate, len(c.content.properties)+len(c.content.body), now)
	c.blocks = false
	r.pay(c)
}

// exceeds reports whether a limit forbids to take anything now.
func (r *reader) exceeds(bounds []*limits.Rate, now time.Time) bool {
	for _, rate := range bounds {
		due := rate.Owed()
		if rest := due.Rest(now); rest > 0 {
			r.hold(due, now, rest)
			return true
		}
	}
	return false
}

// takeFrom counts a message of so many bytes.
func takeFrom(rate *limits.Rate, size int, now time.Time) limits.Debt {
	if rate.What == topology.PublishBytesRate || rate.What == topology.DeliverBytesRate {
		return rate.Take(now, size)
	}
	return rate.Take(now, 1)
}

// declares reports whether a method is one of those that the rate of declarations is about: all for exchanges and queues.
func declares(id protocol.MethodID) bool {
	return id.Class() == protocol.QueueDeclareID.Class() || id.Class() == protocol.ExchangeDeclareID.Class()
}

// pay lets a channel rest if it owes something. One that waits for an answer does so behind that.
func (r *reader) pay(c *channel) {
	if !c.parked {
		r.rest(c)
	}
}

// rest lets a channel wait for what it owes. It gives false if that is nothing, or if the channel has failed: frames for the next one with its
// number come soon.
func (r *reader) rest(c *channel) bool {
	if len(c.debts) == 0 || c.failed.Load() {
		return false
	}
	now := time.Now()
	if r.leaves {
		c.debts = slices.DeleteFunc(c.debts, func(d limits.Debt) bool { return d.What.Stored() })
	}
	longest, due := longestRest(&c.debts, now)
	if longest == 0 {
		return false
	}
	r.hold(due, now, longest)
	if c.blocks && r.client.blocked {
		r.order(func(w *writer) { w.block(due.Rate, now.Add(longest)) })
		r.Session.parked.Store(true) // it sends nothing now, and the reader has to look again all the same
	}
	r.park(c)
	r.rested = true
	time.AfterFunc(longest, func() { r.resume(c) })
	return true
}

// longestRest forgets what is paid for, and gives how long to wait for the rest, and for what of it.
func longestRest(debts *[]limits.Debt, now time.Time) (longest time.Duration, due limits.Debt) {
	*debts = slices.DeleteFunc(*debts, func(d limits.Debt) bool {
		rest := d.Rest(now)
		if rest > longest {
			longest, due = rest, d
		}
		return rest == 0
	})
	return longest, due
}

// owes reports whether frames are kept because a channel rests, or a removal waits for messages to pass.
func (r *reader) owes() bool {
	for _, c := range r.channels {
		if len(c.frames) > 0 && len(c.debts) > 0 || c.removal != nil {
			return true
		}
	}
	return false
}

// Held is why and since when a connection is held back by a limit.
type Held struct {
	By    limits.Key
	Since time.Time
	until time.Time
}

// heldPause is how long a connection may go on in between and counts as held back all the same.
const heldPause = time.Second

// block tells the client that a limit holds it back, once, and when that is over. Clients stop publishing then; one that goes on rests.
func (w *writer) block(by *limits.Rate, until time.Time) {
	w.blockedUntil = until
	if w.limited.Swap(true) {
		return
	}
	w.sayOfConnection(&protocol.ConnectionBlocked{Reason: by.With(by.Limit()) + " is reached"})
	w.awaitUnblock()
}

// awaitUnblock says that nothing is held back any more, as soon as that has been so for some time.
func (w *writer) awaitUnblock() {
	time.AfterFunc(time.Until(w.blockedUntil)+heldPause, func() {
		w.box.order(func(w *writer) {
			switch {
			case w.torn || w.refused:
			case time.Since(w.blockedUntil) < heldPause:
				w.awaitUnblock()
			default:
				if w.limited.Store(false); !w.blocked.Load() { // by an alarm
					w.sayOfConnection(&protocol.ConnectionUnblocked{})
				}
			}
		})
	})
}

// hold notes that the connection is held back.
func (s *Session) hold(by limits.Debt, now time.Time, rest time.Duration) {
	s.env.Registry.Rates.Hold(by, now, s.name, s.principal.Name())
	held := Held{By: by.Key, Since: now, until: now.Add(rest)}
	if before := s.held.Load(); before != nil && now.Sub(before.until) < heldPause {
		held.Since = before.Since
	}
	s.held.Store(&held)
}

// Held reports whether a limit holds the connection back at the moment, nil if none does.
func (s *Session) Held() *Held {
	if held := s.held.Load(); held != nil && time.Since(held.until) < heldPause {
		return held
	}
	return nil
}
