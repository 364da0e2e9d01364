package queue

import (
	"slices"

	"github.com/warrenmq/warren/store/format"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
)

// A relay is the queue behind an exchange that needs a memory: one whose messages wait for their time, or one that lets
// a key pass once. What has waited, and what may pass, goes through the outbox to the exchange's bindings.

// relay takes messages into a relay. Where it remembers keys, a message's delay is how long its key is remembered.
func (s *Set) relay(q *queue, h *message.Head, r runs.Run) {
	delay := int64(0)
	if h.Flags&message.FlagDelay != 0 {
		delay = int64(min(h.Delay, ttlMax))
	}
	r.Size = h.Size
	if q.config.Dedup {
		if h.Flags&message.FlagDedup != 0 && !s.fresh(q, string(h.Dedup), delay) {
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
	r.Due = s.now + delay + 1 // it came within the millisecond that now began, and is not to leave early
	q.ownExtras()
	q.waiting.Add(r, s.now)
}

// releaseDue lets go what has waited long enough: on its way from a relay, back into a quorum queue.
func (s *Set) releaseDue(q *queue) {
	if q.waiting.Count == 0 {
		return
	}
	q.waiting.Due(s.now, func(r runs.Run) {
		r.Due = 0
		if q.config.Type == Relay {
			s.deadLetter(q, r, Due)
			return
		}
		q.putBack(r)
	})
}

// retryDelay is how long a message that came back is held, 0 if it is not.
func (q *queue) retryDelay(r *runs.Run, cause Cause, at format.Version) int64 {
	c := q.config
	held := c.Type == Quorum && c.RetryMinMs > 0
	switch c.Retry {
	case RetryAll:
	case RetryFailed:
		held = held && failed(cause)
	case RetryReturned:
		held = held && !failed(cause)
	default:
		held = false
	}
	if !held {
		return 0
	}
	times := int64(max(1, r.Deliveries))
	delay := c.RetryMinMs * times
	if at >= format.V3 {
		delay = min(c.RetryMinMs, ttlMax/times) * times
	}
	if c.RetryMaxMs > 0 {
		delay = min(delay, c.RetryMaxMs)
	}
	return delay
}

// keyring is the keys a queue or relay remembers. In a queue a key is known while a message with it is there; a cache with a
// size or a time knows it for so long.
type keyring struct {
	keys   map[string]memory
	places map[runs.Place]string // of messages that hold their key
	order  []string              // keys by age, for a cache with a size
}

// memory is what is known of a key: how many messages hold it, and until when it is remembered beyond that (0: not).
type memory struct {
	holders int
	until   int64
}

// forEver is a time that does not come.
const forEver = 1 << 62

// fresh reports whether a relay has not seen the key, and remembers it for so many milliseconds, 0: as it is configured.
func (s *Set) fresh(q *queue, key string, ttl int64) bool {
	q.ownExtras()
	q.keyring.forget(s.now)
	if m, known := q.keyring.keys[key]; known {
		if m.until > s.now {
			return false
		}
		q.keyring.order = slices.DeleteFunc(q.keyring.order, func(have string) bool { return have == key })
	}
	q.keyring.remember(key, q.config.DedupSize)
	until := int64(forEver)
	switch {
	case ttl > 0:
		until = s.now + ttl
	case q.config.DedupTTLMs != None:
		until = s.now + q.config.DedupTTLMs
	}
	q.keyring.keys[key] = memory{until: until}
	return true
}

// forget drops the oldest keys, as long as their time is over.
func (e *keyring) forget(now int64) {
	for len(e.order) > 0 && e.keys[e.order[0]].until <= now {
		delete(e.keys, e.order[0])
		e.order = e.order[1:]
	}
}

// remember makes room for a key that is not known.
func (e *keyring) remember(key string, size int64) {
	if e.keys == nil {
		e.keys = map[string]memory{}
	}
	e.order = append(e.order, key)
	for size > 0 && int64(len(e.order)) > size {
		delete(e.keys, e.order[0])
		e.order = e.order[1:]
	}
}

// duplicate reports whether the queue holds a message with this key already.
func (q *queue) duplicate(h *message.Head) bool {
	return q.config.Dedup && q.config.Type != Relay && h.Flags&message.FlagDedup != 0 && q.keyring.keys[string(h.Dedup)].holders > 0
}

// hold notes that a message holds its key.
func (e *keyring) hold(key string, at runs.Place) {
	if e.keys == nil {
		e.keys = map[string]memory{}
	}
	if e.places == nil {
		e.places = map[runs.Place]string{}
	}
	m := e.keys[key]
	m.holders++
	e.keys[key] = m
	e.places[at] = key
}

// depart notes that messages have left the queue, with their keys.
func (q *queue) depart(r *runs.Run) {
	if r.Flags&runs.Dedup == 0 {
		return
	}
	for i := range r.Count {
		at := runs.Place{Index: r.Index, Offset: r.Offset + i*r.Stride}
		key, held := q.keyring.places[at]
		if !held {
			continue
		}
		delete(q.keyring.places, at)
		m := q.keyring.keys[key]
		if m.holders--; m.holders > 0 {
			q.keyring.keys[key] = m
		} else {
			delete(q.keyring.keys, key)
		}
	}
}
