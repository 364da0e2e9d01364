package queue

import (
	"github.com/warrenmq/warren/store/format"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
)

// A relay is the queue that backs a stateful exchange: one that delays messages, or one that lets each deduplication key pass once.
// Messages that are due or may pass go through the outbox to the exchange's bindings.

// relay enqueues messages in a relay. In a deduplicating relay, a message's delay is how long its key is remembered.
func (s *Set) relay(q *queue, h *message.Head, r runs.Run) {
	delay := int64(0)
	if h.Flags&message.FlagDelay != 0 {
		delay = int64(min(h.Delay, TTLMax))
	}
	r.Size = h.Size
	if q.config.Dedup {
		if h.Flags&message.FlagDelayOnly != 0 && s.format >= format.V3 {
			delay = 0
		}
		if h.Flags&message.FlagDedup != 0 && !s.admitKey(q, h.Dedup, delay) {
			q.stats.Dropped += uint64(r.Count)
			return
		}
		delay = 0
	}
	s.retainBytes(&r)
	if delay == 0 {
		s.deadLetter(q, r, Due)
		return
	}
	r.Due = s.now + delay + 1 // s.now is rounded down, and the message must not leave early
	q.ownExtras()
	q.waiting.Add(r, s.now)
}

// releaseDue releases the delayed messages that are due: a relay forwards them, a quorum queue requeues them.
func (s *Set) releaseDue(q *queue) {
	if q.waiting.Count == 0 {
		return
	}
	release := func(r runs.Run) {
		r.Due = 0
		if q.config.Type == Relay {
			s.deadLetter(q, r, Due)
			return
		}
		q.putBack(r)
	}
	if s.format >= format.V3 {
		q.waiting.CatchUp(s.now, release)
	}
	q.waiting.Due(s.now, release)
}

// retryDelay returns how long a returned message is delayed, 0 if it is not.
func (q *queue) retryDelay(r *runs.Run, cause Cause, at format.Version) int64 {
	c := q.config
	held := c.Type == Quorum && c.RetryMinMs > 0
	switch c.Retry {
	case RetryAll:
	case RetryFailed:
		held = held && failed(cause)
	case RetryReturned:
		held = held && !failed(cause) && (cause != CauseLost || at < format.V3)
	default:
		held = false
	}
	if !held {
		return 0
	}
	times := int64(max(1, r.Deliveries))
	delay := c.RetryMinMs * times
	if at >= format.V3 {
		delay = min(c.RetryMinMs, TTLMax/times) * times
	}
	if c.RetryMaxMs > 0 {
		delay = min(delay, c.RetryMaxMs)
	}
	return delay
}

// forEver is a time that is never reached.
const forEver = 1 << 62

// admitKey reports whether a key is new to a relay, and if so caches it for ttl milliseconds; 0: the configured time.
func (s *Set) admitKey(q *queue, key []byte, ttl int64) bool {
	until := int64(forEver)
	switch {
	case ttl > 0:
		until = s.now + ttl
	case q.config.DedupTTLMs != None:
		until = s.now + q.config.DedupTTLMs
	}
	q.ownExtras()
	return q.keys.Cache(key, s.now, until, q.config.DedupSize)
}

// duplicate reports whether the queue holds a message with this key already.
func (q *queue) duplicate(h *message.Head) bool {
	return q.config.Dedup && q.config.Type != Relay && h.Flags&message.FlagDedup != 0 && q.keys.Has(h.Dedup)
}

// releaseDedupKeys releases the keys of messages that have left the queue.
func (q *queue) releaseDedupKeys(r *runs.Run) {
	if r.Flags&runs.Dedup != 0 {
		q.keys.Release(r)
	}
}
