package session

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// Rate limits (limits.Rate) throttle a connection as follows. A client's operation takes effect immediately, and its channel is then parked
// until the debt is paid off. Frames for that channel are buffered meanwhile, as when it waits for an answer. Other channels, their acks
// and heartbeats continue. If too much is buffered, the reader stops reading.

// rates are the limits that apply to one half of a connection. owner: that half
type rates struct {
	turn  int64 // Turn of the Catalog they were read from
	known bool
	of    *ratesByKind // immutable; replaced as a whole
	any   bool         // a limit applies to the messages that this half handles
	sizes limits.Sizes
}

// ratesByKind holds limits, indexed by what they limit.
type ratesByKind [topology.Rates][]*limits.Rate

// noRates is shared by all connections without limits.
var noRates ratesByKind

// throttledBufferMax bounds the bytes buffered for a connection that has ever been throttled. Beyond it the reader stops reading.
const throttledBufferMax = 64 << 10

// publishLimits and deliverLimits are the limits that each published or delivered message counts toward.
var (
	publishLimits = []topology.Rate{topology.PublishRate, topology.PublishBytesRate, topology.StoredMessages, topology.StoredBytes}
	deliverLimits = []topology.Rate{topology.DeliverRate, topology.DeliverBytesRate}
)

// refresh reloads the limits if they have changed. It is called once for many messages.
func (p *rates) refresh(s *Session, passing []topology.Rate) (changed bool) {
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

// limitOwn creates the per-connection limits.
func (s *Session) limitOwn() {
	for what, limit := range s.env.ConnectionRates {
		if limit > 0 && !s.local {
			k := limits.Key{What: topology.Rate(what), Of: limits.OfConnection}
			s.own[what] = limits.NewRate(k, limit)
		}
	}
}

// take charges a channel for n units of a rate. A failed channel is not charged: it is never throttled, so others would pay its debts.
func (r *reader) take(c *channel, what topology.Rate, n int, now time.Time) {
	if !c.failed.Load() {
		c.debts = r.rates.take(c.debts, what, n, now)
	}
}

// admitMessage charges a published message to its limits. It returns false if a limit is exceeded and a queue's policy says to reject.
// Without confirms the publisher would not notice a rejection, so the channel is throttled instead. Publishes from the HTTP API never wait:
// they are rejected.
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
		if due := takeFrom(rate, size, now); !refuses { // otherwise the next message pays for it
			c.debts = append(c.debts, due)
		}
	}
	c.blocks = action == topology.BlockPublish
	r.pay(c)
	return true
}

// payReply charges a channel for a direct reply. The reply is not stored, so no storage quota applies.
func (r *reader) payReply(c *channel) {
	now := time.Now()
	r.take(c, topology.PublishRate, 1, now)
	r.take(c, topology.PublishBytesRate, len(c.content.properties)+len(c.content.body), now)
	c.blocks = false
	r.pay(c)
}

// exceeds reports whether any of the limits is currently exhausted.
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

// takeFrom charges a message of size bytes to a limit.
func takeFrom(rate *limits.Rate, size int, now time.Time) limits.Debt {
	if rate.What == topology.PublishBytesRate || rate.What == topology.DeliverBytesRate {
		return rate.Take(now, size)
	}
	return rate.Take(now, 1)
}

// declares reports whether a method counts toward the declaration rate, as all exchange and queue methods do.
func declares(id protocol.MethodID) bool {
	return id.Class() == protocol.QueueDeclareID.Class() || id.Class() == protocol.ExchangeDeclareID.Class()
}

// pay throttles a channel that has debts. A channel that is parked for an answer is throttled after that answer.
func (r *reader) pay(c *channel) {
	if !c.parked {
		r.throttle(c)
	}
}

// throttle parks a channel until its debts are paid off. It returns false if there are none, or if the channel has failed, since frames for
// the next channel with its number will arrive soon.
func (r *reader) throttle(c *channel) bool {
	if len(c.debts) == 0 || c.failed.Load() {
		return false
	}
	now := time.Now()
	if r.leaves {
		c.debts = slices.DeleteFunc(c.debts, func(d limits.Debt) bool { return d.What.Stored() })
	}
	longest, due := longestDelay(&c.debts, now)
	if longest == 0 {
		return false
	}
	r.hold(due, now, longest)
	if c.blocks && r.client.blocked {
		r.order(func(w *writer) { w.block(due.Rate, now.Add(longest)) })
		r.Session.parked.Store(true) // the blocked client sends nothing, so resume must wake the reader
	}
	r.park(c)
	r.rested = true
	time.AfterFunc(longest, func() { r.resume(c) })
	return true
}

// payBeforeClose delays the client's connection.close until its channels have paid their debts to rates, for at most bufferedTimeout.
// Otherwise a client with a connection for each message would never wait, and others would pay for it. One that has had a consumer
// is not delayed: it discards deliveries from now on.
func (r *reader) payBeforeClose() {
	var debts []limits.Debt
	for _, c := range r.channels {
		debts = append(debts, c.debts...)
	}
	debts = slices.DeleteFunc(debts, func(d limits.Debt) bool { return d.What.Stored() })
	wait, _ := longestDelay(&debts, time.Now())
	if wait == 0 || r.closing.Load() || r.consumed || r.submitBurst() != nil {
		return
	}
	for late := time.After(bufferedTimeout); wait > 0; wait, _ = longestDelay(&debts, time.Now()) {
		select {
		case <-time.After(wait):
		case <-late:
			return
		case <-r.torn:
			return
		}
	}
}

// longestDelay drops the debts that are paid off, and returns the longest remaining wait and the debt that causes it.
func longestDelay(debts *[]limits.Debt, now time.Time) (longest time.Duration, due limits.Debt) {
	*debts = slices.DeleteFunc(*debts, func(d limits.Debt) bool {
		rest := d.Rest(now)
		if rest > longest {
			longest, due = rest, d
		}
		return rest == 0
	})
	return longest, due
}

// owes reports whether frames are buffered for a throttled channel, or a change of the topology waits for messages.
func (r *reader) owes() bool {
	for _, c := range r.channels {
		if len(c.frames) > 0 && len(c.debts) > 0 || c.change != nil {
			return true
		}
	}
	return false
}

// Held describes which limit throttles a connection, and since when.
type Held struct {
	By    limits.Key
	Since time.Time
	until time.Time
}

// heldPause is how long a connection may run unthrottled and still count as held back.
const heldPause = time.Second

// block sends connection.blocked for a limit, once, and schedules connection.unblocked. Clients then stop publishing; one that continues is throttled.
func (w *writer) block(by *limits.Rate, until time.Time) {
	w.blockedUntil = until
	if w.limited.Swap(true) {
		return
	}
	w.sendOnChannel0(&protocol.ConnectionBlocked{Reason: check.Shortened(by.With(by.Limit()) + " is reached")})
	w.awaitUnblock()
}

// awaitUnblock sends connection.unblocked once the connection has not been throttled for heldPause.
func (w *writer) awaitUnblock() {
	time.AfterFunc(time.Until(w.blockedUntil)+heldPause, func() {
		w.box.order(func(w *writer) {
			switch {
			case w.torn || w.refused:
			case time.Since(w.blockedUntil) < heldPause:
				w.awaitUnblock()
			default:
				if w.limited.Store(false); !w.blocked.Load() { // not blocked by an alarm either
					w.sendOnChannel0(&protocol.ConnectionUnblocked{})
				}
			}
		})
	})
}

// hold records that the connection is throttled.
func (s *Session) hold(by limits.Debt, now time.Time, rest time.Duration) {
	s.env.Registry.Rates.Hold(by, now, s.name, s.principal.Name())
	held := Held{By: by.Key, Since: now, until: now.Add(rest)}
	if before := s.held.Load(); before != nil && now.Sub(before.until) < heldPause {
		held.Since = before.Since
	}
	s.held.Store(&held)
}

// Held returns the limit that currently throttles the connection, or nil.
func (s *Session) Held() *Held {
	if held := s.held.Load(); held != nil && time.Since(held.until) < heldPause {
		return held
	}
	return nil
}
