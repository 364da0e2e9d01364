package queue

import (
	"slices"

	"github.com/warrenmq/warren/broker/queue/runs"
)

func (a *Attach) apply(s *Set) {
	q := s.live(a.Queue)
	if q == nil {
		s.answer(a.Request, NoQueue, 0)
		return
	}
	if s.consumer(a.Consumer) != nil {
		s.answer(a.Request, InUse, 0)
		return
	}
	exclusive := a.Exclusive && q.config.Type == Classic
	if q.inUse(exclusive) {
		s.answer(a.Request, ExclusiveUse, 0)
		return
	}
	ses := s.session(s.from)
	c := &consumer{
		id: a.Consumer, session: ses, queue: q, channel: a.Channel, tag: a.Tag, arguments: a.Arguments,
		priority: a.Priority, prefetch: a.Prefetch, window: int64(a.Window), timeout: a.TimeoutMs,
		next: 1, noAck: a.NoAck, automatic: a.Automatic, exclusive: exclusive, filters: a.Filters, unfiltered: a.Unfiltered,
	}
	if q.config.Type == Stream {
		s.seek(q, c, a.From)
	}
	ses.consumers[c.id] = c
	q.consumers = append(q.consumers, c)
	q.everUsed = true
	if exclusive {
		q.exclusive = c
	}
	s.answer(a.Request, Done, uint64(q.ready))
	s.electSingle(q)
	q.markEligible(c)
	s.processForConsumer(c)
}

// inUse reports whether exclusive use, requested or already granted, blocks another consumer.
func (q *queue) inUse(exclusive bool) bool {
	return q.exclusive != nil || exclusive && (len(q.consumers) > 0 || q.config.SingleActive)
}

// live returns a queue, or nil if it does not exist or is deleted.
func (s *Set) live(id ID) *queue {
	if q := s.queues[id]; q != nil && !q.deleted {
		return q
	}
	return nil
}

// electSingle picks the single active consumer, if the queue uses one: the earliest among those with the highest priority. In a quorum
// queue a consumer with a higher priority takes over as soon as the current one has nothing unacked.
func (s *Set) electSingle(q *queue) {
	q.quiescing = false
	if !q.config.SingleActive || len(q.consumers) == 0 || q.single != nil && q.config.Type != Quorum {
		return
	}
	best := q.consumers[0]
	for _, c := range q.consumers[1:] {
		if c.priority > best.priority {
			best = c
		}
	}
	if before := q.single; before != nil {
		if best.priority <= before.priority {
			return
		}
		if before.unacked.Len() > 0 {
			q.quiescing = true
			return
		}
		s.emit(Effect{Kind: Active, To: before.session.key, Queue: q.id, Consumer: before.id})
	}
	q.single = best
	s.emit(Effect{Kind: Active, To: best.session.key, Queue: q.id, Consumer: best.id, Count: 1})
}

func (d *Detach) apply(s *Set) {
	c := s.consumer(d.Consumer)
	if c == nil || c.gone || c.getter {
		s.answerFor(d.Consumer, d.Request, Done, 0)
		return
	}
	q := c.queue
	s.detach(c)
	if s.shouldAutoDelete(q) {
		s.remove(q, Unused)
	} else {
		s.electSingle(q)
		s.processForConsumer(c)
	}
	s.answerFor(d.Consumer, d.Request, Done, 0)
}

// detach removes a consumer from its queue. Its unacked messages stay unacked.
func (s *Set) detach(c *consumer) {
	q := c.queue
	c.gone = true
	if i := slices.Index(q.consumers, c); i >= 0 {
		q.consumers = slices.Delete(q.consumers, i, i+1)
	}
	if q.exclusive == c {
		q.exclusive = nil
	}
	if q.single == c {
		q.single = nil
	}
	q.leave(c)
	q.use(s.now)
	q.detached = append(q.detached, c)
	s.forget(c)
}

// forget drops a consumer that is not attached and has no unacked messages.
func (s *Set) forget(c *consumer) {
	if !c.gone && !c.getter || c.unacked.Len() > 0 {
		return
	}
	delete(c.session.consumers, c.id)
	q := c.queue
	if c.reach.After(q.reach) {
		q.reach = c.reach
	}
	switch last := len(q.detached) - 1; {
	case last < 0:
	case q.detached[0] == c: // a client that gets very many messages settles them in order, or all at once
		q.detached[0] = nil
		q.detached = q.detached[1:]
	case q.detached[last] == c:
		q.detached[last] = nil
		q.detached = q.detached[:last]
	default:
		if i := slices.Index(q.detached, c); i >= 0 {
			q.detached = slices.Delete(q.detached, i, i+1)
		}
	}
}

// shouldAutoDelete reports whether an auto-delete queue has lost its last consumer.
func (s *Set) shouldAutoDelete(q *queue) bool {
	return q.config.AutoDelete && q.everUsed && len(q.consumers) == 0
}

// suspendAutoDelete keeps durable auto-delete queues whose consumers are all lost with their node. As in RabbitMQ, a restart deletes nothing.
func (s *Set) suspendAutoDelete(lost []*consumer) {
	ending := map[*queue]int{}
	for _, c := range lost {
		if !c.gone && !c.getter {
			ending[c.queue]++
		}
	}
	for q, n := range ending {
		if q.config.Durable && n == len(q.consumers) {
			q.everUsed = false
		}
	}
}

func (cr *Credit) apply(s *Set) {
	c := s.consumer(cr.Consumer)
	if c == nil || c.gone {
		return
	}
	c.window += int64(cr.Bytes)
	c.queue.markEligible(c)
	s.processForConsumer(c)
}

func (g *Get) apply(s *Set) {
	q := s.live(g.Queue)
	if q == nil {
		s.answer(g.Request, NoQueue, 0)
		return
	}
	if q.config.SingleActive && q.config.Type == Quorum {
		s.answer(g.Request, SingleActive, 0)
		return
	}
	if c := s.consumer(g.Consumer); c != nil && (!c.getter || c.queue != q) {
		s.answer(g.Request, InUse, 0)
		return
	}
	if g.Early {
		s.notePolling(q)
	}
	q.use(s.now)
	s.expire(q)
	r, from := q.front()
	if r == nil {
		q.stats.GotEmpty++
		s.answer(g.Request, Empty, 0)
		s.arm(q)
		return
	}
	c := s.holder(q, g)
	one := q.takeFront(from, 1)
	s.flagEarlierEra(&one)
	s.expire(q)
	number := c.next
	c.next++
	s.got(c, g, number, one, g.NoAck)
	c.noAck, c.automatic = g.NoAck, g.Automatic
	s.handOver(q, c, number, one)
	s.forget(c)
	s.arm(q)
}

// got answers a Get with a message.
func (s *Set) got(c *consumer, g *Get, number uint64, one runs.Run, noAck bool) {
	q := c.queue
	s.emit(Effect{
		Kind: Got, To: s.from, Queue: q.id, Consumer: c.id, Channel: g.Channel, Request: g.Request, NoAck: noAck,
		Number: number, Count: 1, Index: one.Index, Offset: one.Offset, Stride: one.Stride, Ready: uint64(q.ready),
		Redelivered: one.Flags&runs.Redelivered != 0, Deliveries: q.failures(&one), Acquired: one.Acquired,
	})
}

// holder returns the pseudo-consumer that holds a channel's basic.get messages, and creates it if necessary.
func (s *Set) holder(q *queue, g *Get) *consumer {
	ses := s.session(s.from)
	if c := ses.consumers[g.Consumer]; c != nil {
		return c
	}
	c := &consumer{id: g.Consumer, session: ses, queue: q, channel: g.Channel, next: 1, getter: true}
	ses.consumers[c.id] = c
	q.detached = append(q.detached, c)
	return c
}
