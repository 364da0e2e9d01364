package queue

import "github.com/warrenmq/warren/store/format"

// A consumer of a quorum queue must settle its deliveries within a timeout. So must a basic.get holder, and a detached consumer with
// unacked messages. A consumer that exceeds the timeout is detached, and its messages are requeued.

// ackTimeout returns how long the consumer may take to settle a delivery; 0: no limit.
func (c *consumer) ackTimeout(at format.Version) int64 {
	q := c.queue
	switch {
	case q.config.Type != Quorum || !c.manual() && !c.getter: // a getter chooses the ack mode per message
		return 0
	case c.timeout > 0:
		return bounded(c.timeout, at)
	case q.config.ConsumerTimeoutMs != None:
		return bounded(q.config.ConsumerTimeoutMs, at)
	}
	return 0
}

// trackAckTimeout schedules a timeout check for c, which has just received a delivery. The time is only a lower bound, so that acks need not update it.
func (s *Set) trackAckTimeout(q *queue, c *consumer) {
	patience := c.ackTimeout(s.format)
	if patience == 0 {
		return
	}
	if at := s.now + patience; q.overdue == 0 || at < q.overdue {
		q.overdue = at
	}
}

// cancelTimedOut detaches the consumers that have exceeded their ack timeout, and schedules the next check.
func (s *Set) cancelTimedOut(q *queue) {
	if q.overdue == 0 || s.now < q.overdue {
		return
	}
	q.overdue = 0
	var slow []*consumer
	for _, list := range [...][]*consumer{q.consumers, q.detached} {
		for _, c := range list {
			patience := c.ackTimeout(s.format)
			since, holds := c.oldest()
			if patience == 0 || !holds {
				continue
			}
			if at := since + patience; at <= s.now {
				slow = append(slow, c)
			} else if q.overdue == 0 || at < q.overdue {
				q.overdue = at
			}
		}
	}
	for _, c := range slow {
		s.emit(Effect{
			Kind: Cancelled, Outcome: TimedOut, To: c.session.key, Queue: q.id, Consumer: c.id, Channel: c.channel,
			Number: uint64(c.ackTimeout(s.format)),
		})
		s.requeueRange(c, 0, Everything, CauseTimeout)
		if c.gone || c.getter {
			s.forget(c)
		} else {
			s.detach(c)
		}
	}
	if len(slow) > 0 {
		s.electSingle(q)
	}
}

// oldest returns the time of the consumer's oldest unacked delivery.
func (c *consumer) oldest() (since int64, holds bool) {
	chunk, ok := c.unacked.Front()
	if !ok {
		return 0, false
	}
	return int64(chunk.Item.Note), true
}
