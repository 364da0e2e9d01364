package queue

import (
	"cmp"
	"slices"

	"github.com/warrenmq/warren/broker/queue/runs"
)

// checkout delivers ready messages to consumers with capacity, until either runs out. Each message is checked for expiry when it reaches
// the head, since it may have expired behind others. A message published in the current entry is offered regardless: a TTL of zero means
// "only if it can be delivered immediately".
func (s *Set) checkout(q *queue) {
	for {
		r, from := q.front()
		if r == nil {
			return
		}
		if s.over(r) && (r.Index != s.index || from == fromReturned) {
			s.deadLetter(q, q.takeFront(from, r.Count), ExpiredTTL)
			continue
		}
		c, alone := q.nextConsumer()
		if c == nil {
			return
		}
		n := c.room(r)
		if !alone {
			n = min(n, 1)
		}
		s.deliver(q, c, q.takeFront(from, n))
		q.markEligible(c)
	}
}

// nextConsumer removes the next consumer in round-robin order from its level. alone reports that no other consumer of that priority is waiting.
func (q *queue) nextConsumer() (c *consumer, alone bool) {
	if q.config.SingleActive {
		if c := q.single; c != nil && c.open() && !q.quiescing {
			return c, true
		}
		return nil, false
	}
	for i := range q.levels {
		l := &q.levels[i]
		for l.at < len(l.waiting) {
			c := l.pop()
			c.waiting = false
			if c.open() {
				return c, l.at == len(l.waiting)
			}
		}
	}
	return nil, false
}

// leave removes a consumer from its level, and removes the level if it is then empty.
func (q *queue) leave(c *consumer) {
	i, found := q.level(c.priority)
	if !found {
		return
	}
	l := &q.levels[i]
	if c.waiting {
		c.waiting = false
		at := l.at + slices.Index(l.waiting[l.at:], c)
		l.waiting = slices.Delete(l.waiting, at, at+1)
	}
	if l.at == len(l.waiting) {
		q.levels = slices.Delete(q.levels, i, i+1)
	}
}

func (l *level) pop() *consumer {
	c := l.waiting[l.at]
	l.waiting[l.at] = nil
	l.at++
	if l.at == len(l.waiting) {
		l.waiting, l.at = l.waiting[:0], 0
	}
	return c
}

func (l *level) push(c *consumer) {
	if len(l.waiting) == cap(l.waiting) && l.at > len(l.waiting)/2 {
		n := copy(l.waiting, l.waiting[l.at:])
		clear(l.waiting[n:])
		l.waiting, l.at = l.waiting[:n], 0
	}
	l.waiting = append(l.waiting, c)
}

// markEligible lines up a consumer that has capacity after the others of its priority.
func (q *queue) markEligible(c *consumer) {
	if c.waiting || c.getter || !c.open() || q.config.SingleActive || q.config.Type == Stream {
		return
	}
	q.enter(c)
}

// enter puts a consumer at the end of its level.
func (q *queue) enter(c *consumer) {
	i, found := q.level(c.priority)
	if !found {
		q.levels = slices.Insert(q.levels, i, level{priority: c.priority})
	}
	q.levels[i].push(c)
	c.waiting = true
}

// level returns the index of a priority's level, or where it would be inserted.
func (q *queue) level(priority int64) (at int, found bool) {
	return slices.BinarySearchFunc(q.levels, priority, func(l level, p int64) int { return cmp.Compare(p, l.priority) })
}

// deliver delivers r, which has already been removed from the ready messages, to c.
func (s *Set) deliver(q *queue, c *consumer, r runs.Run) {
	s.flagEarlierEra(&r)
	first := c.next
	c.next += uint64(r.Count)
	c.window -= int64(r.Count) * (int64(r.Stride) + DeliveryOverhead)
	s.emit(Effect{
		Kind: Deliver, To: c.session.key, Queue: q.id, Consumer: c.id, Channel: c.channel, NoAck: c.noAck,
		Number: first, Count: r.Count, Index: r.Index, Offset: r.Offset, Stride: r.Stride,
		Redelivered: r.Flags&runs.Redelivered != 0, Deliveries: q.failures(&r), Acquired: r.Acquired,
	})
	s.handOver(q, c, first, r)
}

// handOver moves r to the unacked messages, or releases it if no ack will come.
func (s *Set) handOver(q *queue, c *consumer, first uint64, r runs.Run) {
	if r.Flags&runs.Redelivered != 0 {
		q.stats.Redelivered += uint64(r.Count)
	}
	*q.stats.handedOver(c) += uint64(r.Count)
	s.countDelivered(c, &r, 1)
	if last := r.Last(); last.After(c.reach) {
		c.reach = last
	}
	if c.noAck {
		q.releaseDedupKeys(&r)
		s.releaseBytes(&r)
		return
	}
	s.trackAckTimeout(q, c)
	q.unacked += int64(r.Count)
	q.held += r.Bytes()
	s.hold(c, first, r)
}

// manyUnacked is the count of a group's unacked messages from which they are packed. That takes about 0.2 µs a run.
const manyUnacked = 1 << 16

// hold adds r to a consumer's unacked messages, numbered from first.
func (s *Set) hold(c *consumer, first uint64, r runs.Run) {
	if s.unacked += int64(r.Count); s.unacked > manyUnacked {
		c.unacked.Pack(s.tight())
	}
	c.unacked.Push(first, r, deliveryTime(s.now))
}

// handedOver is the counter for messages that go to c.
func (st *Stats) handedOver(c *consumer) *uint64 {
	switch {
	case c.getter && !c.manual():
		return &st.GotNoAck
	case c.getter:
		return &st.Got
	case !c.manual():
		return &st.DeliveredNoAck
	}
	return &st.Delivered
}
