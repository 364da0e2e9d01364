package queue

import (
	"slices"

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
		if h.Flags&message.FlagDedup != 0 && !s.admitKey(q, string(h.Dedup), delay) {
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

// keyring is the deduplication keys of a queue or relay. A queue knows a key while it holds a message with that key. A relay caches keys,
// limited by size or time.
type keyring struct {
	keys   map[string]dedupEntry
	places map[runs.Place]string // of messages that hold their key
	order  []string              // keys by age, for eviction
	stale  map[string]int        // how many of a key's first places in order are out of date, because it was admitted again
}

// dedupEntry is the state of a key: how many messages hold it, and until when it is cached beyond that (0: not cached).
type dedupEntry struct {
	holders int
	until   int64
}

// forEver is a time that is never reached.
const forEver = 1 << 62

// admitKey reports whether a key is new to a relay, and if so caches it for ttl milliseconds; 0: the configured time.
func (s *Set) admitKey(q *queue, key string, ttl int64) bool {
	q.ownExtras()
	q.keyring.forget(s.now)
	if m, known := q.keyring.keys[key]; known {
		if m.until > s.now {
			return false
		}
		q.keyring.outdate(key)
	}
	q.keyring.remember(key, q.config.DedupSize)
	until := int64(forEver)
	switch {
	case ttl > 0:
		until = s.now + ttl
	case q.config.DedupTTLMs != None:
		until = s.now + q.config.DedupTTLMs
	}
	q.keyring.keys[key] = dedupEntry{until: until}
	return true
}

// forget drops expired keys, starting with the oldest, up to the first that has not expired.
func (e *keyring) forget(now int64) {
	for len(e.order) > 0 && (e.stale[e.order[0]] > 0 || e.keys[e.order[0]].until <= now) {
		e.dropOldest()
	}
}

func (e *keyring) dropOldest() {
	if key := e.order[0]; !e.takeStale(key) {
		delete(e.keys, key)
	}
	e.order = e.order[1:]
}

// outdate forgets a key without searching the order for it. The order is pruned once half of it is out of date.
func (e *keyring) outdate(key string) {
	if e.stale == nil {
		e.stale = map[string]int{}
	}
	delete(e.keys, key)
	if e.stale[key]++; len(e.order) > 2*len(e.keys) {
		e.prune()
	}
}

// prune removes the places that are out of date from the order.
func (e *keyring) prune() {
	if len(e.stale) > 0 {
		e.order, e.stale = slices.DeleteFunc(e.order, e.takeStale), nil
	}
}

// takeStale reports whether the first place of a key in the order is out of date, and if so counts it as removed.
func (e *keyring) takeStale(key string) bool {
	n := e.stale[key]
	if n > 1 {
		e.stale[key]--
	} else {
		delete(e.stale, key)
	}
	return n > 0
}

// remember appends a new key to the order, and evicts the oldest keys to make room for it within size.
func (e *keyring) remember(key string, size int64) {
	if e.keys == nil {
		e.keys = map[string]dedupEntry{}
	}
	for size > 0 && int64(len(e.keys)) >= size && len(e.order) > 0 {
		e.dropOldest()
	}
	e.order = append(e.order, key)
}

// duplicate reports whether the queue holds a message with this key already.
func (q *queue) duplicate(h *message.Head) bool {
	return q.config.Dedup && q.config.Type != Relay && h.Flags&message.FlagDedup != 0 && q.keyring.keys[string(h.Dedup)].holders > 0
}

// hold records that the message at a place holds a key.
func (e *keyring) hold(key string, at runs.Place) {
	if e.keys == nil {
		e.keys = map[string]dedupEntry{}
	}
	if e.places == nil {
		e.places = map[runs.Place]string{}
	}
	m := e.keys[key]
	m.holders++
	e.keys[key] = m
	e.places[at] = key
}

// releaseDedupKeys releases the keys of messages that have left the queue.
func (q *queue) releaseDedupKeys(r *runs.Run) {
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
