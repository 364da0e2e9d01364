package queue

import (
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// elapse fires the alarms that are due by now. before is the time of the previous entry.
func (s *Set) elapse(before int64) {
	for q := s.alarms.first(); q != nil && q.armed <= s.now; q = s.alarms.first() {
		missed := q.armed > before && s.now-q.armed > lateMs
		s.alarms.remove(q)
		if missed {
			s.awaitAcks(q)
		}
		if missed && s.awaitsMetadata(q) {
			s.alarms.set(q, s.now+graceMs)
			continue
		}
		if s.unusedTooLong(q) {
			s.endUnused(q)
			continue
		}
		s.cancelTimedOut(q)
		s.processQueue(q)
	}
}

// An alarm that fires more than lateMs late means that the leader was frozen or partitioned, or that there was none. A policy may have
// changed in the meantime, so the leader's node gets graceMs to learn of it. Clients that use the queue do not wait, and receive no expired
// messages.
const (
	lateMs  = 200
	graceMs = 3000
)

// awaitsMetadata reports whether a queue with a missed alarm gets that grace period. It does if other nodes also change the metadata, as
// Configured shows, and the queue would be deleted or could drop messages for good. It does not if expired messages would cause new ones to
// be rejected, or if the alarm only continues a stream's scan.
func (s *Set) awaitsMetadata(q *queue) bool {
	if due := q.due(s.format); q.scanning && (due == 0 || due > s.now) {
		return false
	}
	c := q.config
	return s.configured != 0 && (s.unusedTooLong(q) || !c.DeadLetter && c.Type != Relay && !c.Dedup && !q.refuses())
}

// awaitAcks gives that grace period to a queue's consumer timeouts, in a cluster: acknowledgements that were sent in time may have waited on
// their node for a leader.
func (s *Set) awaitAcks(q *queue) {
	if s.configured != 0 && q.overdue != 0 {
		q.overdue = max(q.overdue, s.now+graceMs)
	}
}

// endUnused deletes a queue that has expired. The log may get to this late; from format.V3 on, messages that had expired by the queue's
// expiry time are dead-lettered first.
func (s *Set) endUnused(q *queue) {
	if s.format >= format.V3 {
		s.expireBy(q, q.expiresAt(s.format))
	}
	s.remove(q, Expired)
}

// unusedTooLong reports whether the queue has been unused for its whole expiry time.
func (s *Set) unusedTooLong(q *queue) bool {
	at := q.expiresAt(s.format)
	return at != 0 && s.now >= at
}

// Apply has already advanced the time for a Tick or a Began. Clearing woken requests another wake-up in case this one came too early.
func (*Tick) apply(s *Set)  { s.woken = 0 }
func (*Began) apply(s *Set) { s.woken = 0 }

// beginsWith reports whether op is the first command of an entry.
func beginsWith(e *oplog.Entry, op Op) bool {
	return len(e.Batches) > 0 && len(e.Batches[0].Data) > 0 && Op(e.Batches[0].Data[0]) == op
}

// renewLeases restarts the queues' expiry timers, because time without a running broker does not count. For quorum queues it does count, as in RabbitMQ.
func (s *Set) renewLeases() {
	for _, q := range s.queues {
		if q.config.Type != Quorum {
			q.use(s.now)
		}
		s.awaitAcks(q)
	}
}

func (e *Extend) apply(s *Set) {
	if q := s.live(e.Queue); q != nil {
		q.use(s.now + int64(e.Ms))
	}
}

// use records that the queue is in use until a time, unless an Extend has set a later one.
func (q *queue) use(until int64) { q.lastUsed = max(q.lastUsed, until) }

// quorumExpiryGraceMs is how much longer an unused quorum queue lives: RabbitMQ checks those only every five seconds.
const quorumExpiryGraceMs = 5000

// expiresAt returns when an unused queue expires; 0: never.
func (q *queue) expiresAt(at format.Version) int64 {
	if q.config.ExpiresMs == None || len(q.consumers) > 0 {
		return 0
	}
	end := q.lastUsed + bounded(q.config.ExpiresMs, at)
	if q.config.Type == Quorum {
		end += quorumExpiryGraceMs
	}
	return end
}

// expire removes expired messages from the head of the queue; a quorum queue has one head per priority.
func (s *Set) expire(q *queue) { s.expireBy(q, s.now) }

func (s *Set) expireBy(q *queue, at int64) {
	if q.config.Type != Quorum {
		for r, from := q.front(); r != nil && overBy(r, at); r, from = q.front() {
			s.deadLetter(q, q.takeFront(from, r.Count), ExpiredTTL)
		}
		return
	}
	for r := q.returned.Front(); r != nil && overBy(r, at); r = q.returned.Front() {
		s.deadLetter(q, q.takeFront(fromReturned, r.Count), ExpiredTTL)
	}
	for p := q.lanes.Top(); p >= 0; {
		if r := q.lanes.List[p].Front(); overBy(r, at) {
			s.deadLetter(q, q.takeFront(p, r.Count), ExpiredTTL)
			p = q.lanes.Below(p + 1)
		} else {
			p = q.lanes.Below(p)
		}
	}
}

func (s *Set) over(r *runs.Run) bool { return overBy(r, s.now) }

func overBy(r *runs.Run, at int64) bool { return r.Expires != 0 && r.Expires <= at }

// limit drops messages from the head until the queue is within its length limits. A message that expired while behind others is treated as
// expired when it reaches the head.
func (s *Set) limit(q *queue) {
	c := q.config
	if c.MaxLength == None && c.MaxLengthBytes == None || q.refuses() {
		return
	}
	for {
		excess := int64(0)
		r, from := q.front()
		if r == nil {
			return
		}
		if s.over(r) {
			s.deadLetter(q, q.takeFront(from, r.Count), ExpiredTTL)
			continue
		}
		if c.MaxLength != None {
			excess = q.limited() - c.MaxLength
		}
		if over := q.limitedBytes() - c.MaxLengthBytes; c.MaxLengthBytes != None && over > 0 {
			excess = max(excess, (over+max(int64(r.Size), 1)-1)/max(int64(r.Size), 1))
		}
		if excess <= 0 {
			return
		}
		if s.early && c.Type == Classic { // the limit was set while a PublishEarly was on its way
			s.armAt(q, s.now)
			return
		}
		s.deadLetter(q, q.takeFront(from, uint32(min(excess, int64(r.Count)))), MaxLength)
	}
}

// limited is what a length limit counts: ready messages, and in a quorum queue those that wait for their dead-letter
// target.
func (q *queue) limited() int64 {
	if q.config.AtLeastOnce {
		return q.ready + q.waiting.Count + int64(q.outbox.Len())
	}
	return q.ready + q.waiting.Count
}

func (q *queue) limitedBytes() int64 {
	if q.config.AtLeastOnce {
		return q.bytes + q.waiting.Bytes + q.outboxBytes
	}
	return q.bytes + q.waiting.Bytes
}

// arm sets the queue's alarm to the next time at which something in it is due.
func (s *Set) arm(q *queue) {
	at := q.due(s.format)
	if q.scanning {
		at = s.now + 1
	}
	s.armAt(q, at)
}

// armAt makes sure that the queue's alarm fires no later than at; 0: no alarm is needed.
func (s *Set) armAt(q *queue, at int64) {
	if at != 0 && (q.armed == 0 || at < q.armed) {
		s.alarms.set(q, at)
	}
}

// due is the next moment at which time alone changes the queue; 0: never.
func (q *queue) due(version format.Version) int64 {
	at := int64(0)
	sooner := func(t int64) {
		if t != 0 && (at == 0 || t < at) {
			at = t
		}
	}
	if q.config.Type != Quorum {
		if r, _ := q.front(); r != nil {
			sooner(r.Expires)
		}
	} else {
		if r := q.returned.Front(); r != nil {
			sooner(r.Expires)
		}
		for p := q.lanes.Top(); p >= 0; p = q.lanes.Below(p) {
			sooner(q.lanes.List[p].Front().Expires)
		}
	}
	sooner(q.expiresAt(version))
	if q.stream.Segments() > 1 && q.config.MaxAgeMs != None {
		// capped in every format: the first release gets stuck if this sum overflows
		sooner(q.stream.FirstSegmentEnd() + min(q.config.MaxAgeMs, TTLMax))
	}
	sooner(q.waiting.Next())
	sooner(q.overdue)
	return at
}

// bounded caps a user-supplied duration to prevent overflow. Before format.V3 it is not capped, because members that run the first release
// must compute the same result.
func bounded(ms int64, at format.Version) int64 {
	if at < format.V3 {
		return ms
	}
	return min(ms, TTLMax)
}

// wake requests a Tick for the earliest alarm, once per alarm time.
func (s *Set) wake() {
	if q := s.alarms.first(); q != nil && q.armed != s.woken {
		s.woken = q.armed
		s.emit(s.wakeAt(q.armed))
	}
}

// wakeMost is the furthest ahead that a Tick is requested, in milliseconds: over a century, yet within a timer's range. If nothing is due
// then, another Tick is requested.
const wakeMost = 1 << 42

func (s *Set) wakeAt(at int64) Effect {
	return Effect{Kind: WakeAt, Number: uint64(min(at, s.now+wakeMost) + s.skipped)}
}
