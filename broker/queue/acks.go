package queue

import (
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

func (a *Settle) apply(s *Set) {
	c := s.consumer(a.Consumer)
	if c == nil {
		return
	}
	q := c.queue
	n := s.release(c, a.From, a.To, func(r runs.Run) { s.settled(q, r) })
	if !c.automatic {
		q.stats.Acked += uint64(n)
	}
	s.afterRelease(c)
}

// settled releases messages that a consumer has acked. Those of a stream stay in the stream.
func (s *Set) settled(q *queue, r runs.Run) {
	q.releaseDedupKeys(&r)
	s.releaseUnackedBytes(q, &r)
}

// release removes the deliveries from..to from the consumer's unacked messages and visits them.
func (s *Set) release(c *consumer, from, to uint64, visit func(runs.Run)) int {
	q := c.queue
	return c.unacked.Take(from, to, func(chunk *runs.Chunk[deliveryTime], taken uint64) {
		chunk.Item.Select(taken, func(r runs.Run) {
			s.unacked -= int64(r.Count)
			q.unacked -= int64(r.Count)
			q.held -= r.Bytes()
			visit(r)
		})
	})
}

// afterRelease resumes deliveries to a consumer that has capacity again.
func (s *Set) afterRelease(c *consumer) {
	q := c.queue
	s.forget(c)
	s.electSingle(q)
	q.markEligible(c)
	s.processForConsumer(c)
}

func (a *Return) apply(s *Set) {
	c := s.consumer(a.Consumer)
	if c == nil {
		return
	}
	s.requeueRange(c, a.From, a.To, a.Cause)
	s.limitAfterRequeue(c.queue)
	s.afterRelease(c)
}

// limitAfterRequeue enforces the length limit of a classic queue after a requeue, before any requeued message is delivered. A quorum queue delivers first.
func (s *Set) limitAfterRequeue(q *queue) {
	if q.config.Type != Quorum {
		s.limit(q)
	}
}

// requeueRange makes a consumer's unacked deliveries from..to ready again.
func (s *Set) requeueRange(c *consumer, from, to uint64, cause Cause) {
	q := c.queue
	if q.config.Type == Stream { // reading never removed them from the stream
		s.release(c, from, to, func(r runs.Run) {
			if cause == CauseUndelivered {
				s.countDelivered(c, &r, -1)
			}
			s.releaseUnackedBytes(q, &r)
		})
		return
	}
	var reach runs.Place
	if cause == CauseUndelivered && c.unacked.Len() > 0 {
		reach = q.overtakenBy(c)
	}
	s.release(c, from, to, func(back runs.Run) {
		if cause == CauseUndelivered {
			s.countDelivered(c, &back, -1)
			s.requeueUndelivered(reach, back, q.putBack)
			return
		}
		back.Flags |= runs.Redelivered
		q.countReturn(&back, failed(cause))
		if q.exhausted(&back) {
			s.deadLetter(q, back, DeliveryLimit)
			return
		}
		if delay := q.retryDelay(&back, cause, s.format); delay > 0 {
			back.Due = s.now + delay
			q.ownExtras()
			q.waiting.Add(back, s.now)
			return
		}
		q.putBack(back)
	})
}

// failed reports whether a return counts toward the delivery limit.
func failed(cause Cause) bool { return cause == CauseReject || cause == CauseClosed }

// countReturn counts a delivery that was returned. The failure count stays with the message when it is dead-lettered from queue to queue,
// but only quorum queues enforce and report it.
func (q *queue) countReturn(r *runs.Run, failed bool) {
	if q.config.Type == Quorum {
		r.Acquired++
	}
	if failed {
		r.Deliveries++
	}
}

// failures is the number of failed deliveries that is reported to the session.
func (q *queue) failures(r *runs.Run) uint32 {
	if q.config.Type != Quorum {
		return 0
	}
	return r.Deliveries
}

// exhausted reports whether a message has failed too often.
func (q *queue) exhausted(r *runs.Run) bool {
	return q.config.Type == Quorum && q.config.DeliveryLimit >= 0 && int64(r.Deliveries) > q.config.DeliveryLimit
}

func (a *Reject) apply(s *Set) {
	c := s.consumer(a.Consumer)
	if c == nil {
		return
	}
	q := c.queue
	if q.config.Type == Stream {
		s.requeueRange(c, a.From, a.To, a.Cause)
		s.afterRelease(c)
		return
	}
	s.release(c, a.From, a.To, func(back runs.Run) {
		back.Acquired = 0 // a dead letter keeps only its failure count
		if a.Cause == CauseReject {
			back.Deliveries++
		}
		s.deadLetter(q, back, Rejected)
	})
	s.afterRelease(c)
}

// directLookupMax is the maximum number of sessions that are looked up by key instead of by a scan.
const directLookupMax = 8

// ends reports whether the Down covers a session.
func (d *Down) ends(key SessionKey) bool {
	return key.Node == d.Node && key.Session >= d.First && key.Session <= d.Last
}

// sessionsOf returns the sessions that a Down covers. Those of a single connection are looked up by key, because the group may have very many sessions.
func (s *Set) sessionsOf(d *Down) []*session {
	var list []*session
	if more := d.Last - d.First; more < directLookupMax {
		for i := range more + 1 {
			key := SessionKey{Node: d.Node, Session: d.First + i}
			if ses := s.sessions[key]; ses != nil && (key.Session != NodeRecord || more == 0) {
				list = append(list, ses)
			}
		}
		return list
	}
	for key, ses := range s.sessions {
		if d.ends(key) && key.Session != NodeRecord {
			list = append(list, ses)
		}
	}
	sortSessions(list)
	return list
}

// apply ends sessions: it requeues their unacked messages and removes their consumers.
func (d *Down) apply(s *Set) {
	cause := CauseClosed
	if d.Lost {
		cause = CauseLost
	}
	var all []*consumer
	var polled []ID
	for _, ses := range s.sessionsOf(d) {
		all, polled = append(all, ses.sorted()...), append(polled, ses.polled...)
		delete(s.sessions, ses.key)
	}
	s.recent = nil
	if d.Lost && !d.Outlived && s.format >= format.V3 {
		s.suspendAutoDelete(all)
	}
	if d.Lost && !d.ends(s.from) { // a node that reports itself down, at shutdown, has all its entries before this one
		s.flagEarly(all, polled)
	}
	s.end(all, cause, nil)
	s.answer(d.Request, Done, 0)
	if d.Lost && d.First == 0 && d.Last == Everything {
		s.session(SessionKey{Node: d.Node, Session: NodeRecord}).last++
		s.emit(Effect{Kind: NodeDown, Number: d.Node})
	}
}

// apply removes the session's consumers on one channel and requeues their unacked messages.
func (l *Leave) apply(s *Set) {
	var all []*consumer
	if ses := s.sessions[s.from]; ses != nil {
		all = ses.consumersWhere(func(c *consumer) bool { return c.channel == l.Channel })
	}
	seen := make(map[uint32]uint64, len(l.Seen))
	for _, one := range l.Seen {
		seen[one.Consumer] = one.Number
	}
	s.end(all, CauseClosed, seen)
	s.answer(l.Request, Done, 0)
}

// end requeues the consumers' unacked messages and detaches the consumers, all before any of the messages is delivered again. If seen is
// not nil, it holds each consumer's last delivery that left the session.
func (s *Set) end(consumers []*consumer, cause Cause, seen map[uint32]uint64) {
	touched, shared := map[ID]bool{}, heldBySeveralChannels(consumers)
	for _, c := range consumers {
		if seen != nil {
			s.requeueRange(c, 0, seen[c.id], cause)
			s.requeueRange(c, 0, Everything, CauseUndelivered)
		}
		s.requeueRange(c, 0, Everything, cause)
		if c.gone || c.getter {
			s.forget(c)
		} else {
			s.detach(c)
		}
		touched[c.queue.id] = true
	}
	for _, id := range sortedIDs(touched) {
		q := s.queues[id]
		if s.shouldAutoDelete(q) {
			s.remove(q, Unused)
			continue
		}
		s.electSingle(q)
		if !shared[id] || s.format < format.V3 {
			s.limitAfterRequeue(q)
		}
		s.processQueue(q)
	}
}

// heldBySeveralChannels returns the queues whose messages the consumers hold on more than one channel. RabbitMQ requeues channel by channel
// and delivers in between, so their sum does not count toward a length limit. From format.V3 on, such a queue delivers before it drops any.
func heldBySeveralChannels(consumers []*consumer) map[ID]bool {
	first, shared := map[ID]*consumer{}, map[ID]bool{}
	for _, c := range consumers {
		switch other := first[c.queue.id]; {
		case c.unacked.Len() == 0:
		case other == nil:
			first[c.queue.id] = c
		case other.session != c.session || other.channel != c.channel:
			shared[c.queue.id] = true
		}
	}
	return shared
}

func (a *Adjust) apply(s *Set) {
	c := s.consumer(a.Consumer)
	if c == nil || c.gone {
		return
	}
	c.prefetch = a.Prefetch
	c.queue.markEligible(c)
	s.processForConsumer(c)
}

func (k *Keep) apply(s *Set) {
	if c := s.consumer(k.Consumer); c != nil && c.noAck && !c.getter {
		c.noAck, c.automatic = false, true
	}
}
