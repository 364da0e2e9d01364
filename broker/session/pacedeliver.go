package session

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// A consumer is throttled like a publishing channel: its deliveries wait in the writer, bounded by its window, while acks continue. Waiting
// deliveries must not be lost when the consumer ends, so the queue retains them even for a no-ack consumer.

// refreshRates reloads the delivery limits if they have changed. It is called once for many messages.
func (w *writer) refreshRates() {
	if w.rates.refresh(w.Session, deliverLimits) {
		for _, c := range w.consumers {
			w.pace(c)
			if c.queueNoAck && !c.gone && !c.throttled && w.paces(c) && !w.env.old() {
				c.queueNoAck = !w.propose(c.group, &queue.Keep{Consumer: c.id})
			}
		}
	}
}

// pace finds the limits that policies set for the queue of a consumer.
func (w *writer) pace(c *consumer) {
	c.paced = nil
	catalog := w.env.Editor.Catalog()
	if v := catalog.VHost(w.vhost); v != nil && v.Paces() && !w.local {
		if q := v.Queue(c.name); q != nil {
			c.paced = w.env.Registry.Rates.OfQueue(catalog, q, topology.DeliverRate, topology.DeliverBytesRate)
		}
	}
}

// paces reports whether some limit applies to a consumer.
func (w *writer) paces(c *consumer) bool { return w.rates.any || c.paced != nil }

// pass sends messages to a consumer, or holds them while it is throttled. Messages that the queue dropped as no-ack before it learned of
// the limit are not paced.
func (w *writer) pass(c *consumer, e *group.Event) {
	switch {
	case c.throttled:
		c.early = append(c.early, *e)
	case e.Kind == queue.Cancelled: // see cancelInOrder
		w.cancelled(e)
		w.returnUnseen(c)
	case w.paces(c) && e.NoAck == c.queueNoAck:
		w.passPaced(c, e)
	default:
		w.send(c, e)
	}
}

// passPaced sends as many of the messages as the limits allow now.
func (w *writer) passPaced(c *consumer, e *group.Event) {
	if c.debts == nil { // its first paced delivery
		w.inheritDebts(c)
	}
	rest := *e
	for rest.Count > 0 && !c.throttled {
		now := time.Now()
		n, wait, due := w.pay(c, &rest, now)
		part := cut(&rest, n)
		w.send(c, &part)
		if wait > 0 {
			w.hold(due, now, wait)
			w.throttleConsumer(c, wait)
		}
	}
	if rest.Count > 0 {
		c.early = append(c.early, rest)
	}
}

// inheritDebts throttles a new consumer until what its limits are owed so far is paid off. Otherwise a client with a consumer for each
// message would never wait, and others would pay for it.
func (w *writer) inheritDebts(c *consumer) {
	for _, rate := range slices.Concat(w.rates.of[topology.DeliverRate], w.rates.of[topology.DeliverBytesRate], c.paced) {
		c.debts = append(c.debts, rate.Owed())
	}
	now := time.Now()
	if wait, due := longestDelay(&c.debts, now); wait > 0 {
		w.hold(due, now, wait)
		w.throttleConsumer(c, wait)
	}
}

// pay charges the messages of an event one by one, until the consumer must be throttled. It returns how many it has charged.
func (w *writer) pay(c *consumer, e *group.Event, now time.Time) (n uint32, wait time.Duration, due limits.Debt) {
	data := e.Data
	for n < e.Count && wait == 0 {
		var h message.Head
		_ = message.ParseHead(data, &h) // an unreadable message is not sent
		size := int(h.Properties) + int(h.Size)
		c.debts = w.rates.take(c.debts, topology.DeliverRate, 1, now)
		c.debts = w.rates.take(c.debts, topology.DeliverBytesRate, size, now)
		for _, rate := range c.paced {
			c.debts = append(c.debts, takeFrom(rate, size, now))
		}
		wait, due = longestDelay(&c.debts, now)
		if n++; n < e.Count {
			data = data[e.Stride:]
		}
	}
	return n, wait, due
}

// takeGet charges a basic.get. The channel is also throttled for what the writer has charged for earlier gets: only the writer knows
// whether the queue had a message, and its size.
func (r *reader) takeGet(c *channel, q *topology.Queue) {
	r.take(c, topology.DeliverRate, 1, time.Now())
	for _, rate := range r.rates.of[topology.DeliverBytesRate] {
		c.debts = append(c.debts, rate.Owed())
	}
	if r.local || !q.Paced() {
		return
	}
	for _, rate := range r.env.Registry.Rates.OfQueue(r.catalog(), q, deliverLimits...) {
		c.debts = append(c.debts, rate.Owed())
	}
}

// takeGot charges what takeGet could not: a message of size bytes that basic.get has returned.
func (w *writer) takeGot(c *consumer, size int) {
	now := time.Now()
	w.rates.take(nil, topology.DeliverBytesRate, size, now)
	for _, rate := range c.paced {
		takeFrom(rate, size, now)
	}
}

// cut splits the first n messages off an event.
func cut(e *group.Event, n uint32) group.Event {
	part := *e
	part.Count = n
	e.Count -= n
	e.Number += uint64(n)
	e.Offset += n * e.Stride
	if e.Stream {
		e.Ready += uint64(n)
	}
	if e.Count > 0 {
		e.Data = e.Data[n*e.Stride:]
	}
	return part
}

// throttleConsumer pauses the deliveries to a consumer for some time.
func (w *writer) throttleConsumer(c *consumer, wait time.Duration) {
	c.throttled = true
	time.AfterFunc(wait, func() { w.box.order(func(w *writer) { w.unthrottle(c) }) })
}

// unthrottle resumes a consumer if its debts are paid off.
func (w *writer) unthrottle(c *consumer) {
	if !c.throttled || w.torn || c.onChannel.left {
		return
	}
	if wait, _ := longestDelay(&c.debts, time.Now()); wait > 0 {
		w.throttleConsumer(c, wait)
		return
	}
	o, early := c.onChannel, c.early
	c.throttled, c.early = false, nil
	if !o.limits(c) {
		for i := range early {
			w.pass(c, &early[i])
		}
		return
	}
	again := make([]heldBack, 0, len(early)+len(o.waiting))
	for _, e := range early {
		again = append(again, heldBack{consumer: c, event: e})
	}
	o.waiting = append(again, o.waiting...)
	w.release(o)
}

// endThrottle stops throttling a consumer that is ending, and reports whether waiting deliveries must be requeued. Deliveries that already
// count as settled are sent instead.
func (w *writer) endThrottle(c *consumer) (back bool) {
	early := c.early
	if !c.throttled {
		return false
	}
	c.throttled, c.early = false, nil
	if !c.queueNoAck {
		return len(early) > 0
	}
	for i := range early {
		w.send(c, &early[i])
	}
	return false
}

// endsResting reports whether a throttled consumer has waiting deliveries to requeue at teardown.
func (w *writer) endsResting(c *consumer) bool {
	return c.throttled && !c.gone && !c.queueNoAck && len(c.early) > 0
}

// limits reports whether a consumer counts toward the channel's global prefetch limit.
func (o *writerChannel) limits(c *consumer) bool { return o.limit > 0 && !c.noAck && c.share(1) > 0 }

// take charges n units to all limits of one kind, and appends the resulting debts.
func (p *rates) take(debts []limits.Debt, what topology.Rate, n int, now time.Time) []limits.Debt {
	debts = slices.Grow(debts, len(p.of[what]))
	for _, rate := range p.of[what] {
		debts = append(debts, rate.Take(now, n))
	}
	return debts
}
