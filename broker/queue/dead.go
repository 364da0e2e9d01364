package queue

import (
	"cmp"
	"math/bits"

	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// Reason is why a message was put into the outbox.
type Reason uint8

// Reasons, as reported in x-death.
const (
	Rejected Reason = iota + 1
	ExpiredTTL
	MaxLength
	DeliveryLimit
	// Due is not a dead-letter reason: the message has finished waiting in a relay and is routed on.
	Due
	// Moved is not a dead-letter reason either: a job moves the message elsewhere.
	Moved
)

// String returns the reason as it is spelt in x-death.
func (r Reason) String() string { return cmp.Or(reasonWords[r], "unknown") }

var reasonWords = [256]string{Rejected: "rejected", ExpiredTTL: "expired", MaxLength: "maxlen", DeliveryLimit: "delivery_limit", Due: "due", Moved: "moved"}

// departure is why messages are in a queue's outbox.
type departure struct {
	reason Reason
	// flagged: the next delivery is marked redelivered, because one has already failed, or they may have left before: see Era
	flagged bool
	move    *move // nil: they are dead letters
}

// Like implements runs.Note. Whether equal moves share their memory differs between members, so they are never alike.
func (d departure) Like(other departure) bool { return d == other && d.move == nil }

// deadLetter puts r into the outbox for the dead-letter exchange, or drops it if there is none. r must already be removed from the queue's counts.
func (s *Set) deadLetter(q *queue, r runs.Run, reason Reason) {
	if reason == ExpiredTTL {
		q.stats.Expired += uint64(r.Count)
	}
	if s.Died != nil && reason <= DeliveryLimit {
		s.Died(q.config, reason, r.Count, false)
	}
	q.releaseDedupKeys(&r)
	if !q.config.DeadLetter {
		q.stats.Dropped += uint64(r.Count)
		s.releaseBytes(&r)
		return
	}
	q.stats.DeadLettered += uint64(r.Count)
	s.addToOutbox(q, r, departure{reason: reason, flagged: r.Deliveries > 0})
}

// addToOutbox appends messages to the outbox and notifies the leader.
func (s *Set) addToOutbox(q *queue, r runs.Run, d departure) {
	q.ownExtras()
	if q.told != s.index { // once per entry
		q.told = s.index
		s.emit(Effect{Kind: DeadLetters, Queue: q.id})
	}
	d.flagged = d.flagged || r.Index < s.eraBegan
	q.outboxBytes += r.Bytes()
	q.outbox.Pack(s.tight())
	q.outbox.Push(q.outboxNext, r, d)
	q.outboxNext += uint64(r.Count)
}

// keepExchange keeps the previous dead-letter exchange for letters that are still in the outbox when the queue's exchange is unset. If the
// queue gets a different exchange, they go to that one. From format.V3 on.
func (s *Set) keepExchange(q *queue, before *Config) {
	switch {
	case s.format < format.V3, q.extras == &noExtras:
	case q.config.DeadLetter || q.outbox.Len() == 0:
		q.former = nil
	case before.DeadLetter:
		q.former = before
	}
}

// lettersConfig returns the configuration by which the queue's letters are routed.
func (q *queue) lettersConfig() Config {
	config := *q.config
	if f := q.former; f != nil {
		config.DeadLetter, config.DeadLetterExchange = true, f.DeadLetterExchange
		config.DeadLetterKeySet, config.DeadLetterKey = f.DeadLetterKeySet, f.DeadLetterKey
	}
	return config
}

func (c *Forwarded) apply(s *Set) {
	q := s.queues[c.Queue]
	if q == nil {
		return
	}
	if letters := s.dropOutbox(q, c.From, c.To); s.Died != nil && q.config.AtLeastOnce {
		s.Died(q.config, 0, letters, true)
	}
	s.afterOutbox(q)
}

// afterOutbox processes a queue after letters have left its outbox, and drops a deleted queue once the outbox is empty.
func (s *Set) afterOutbox(q *queue) {
	if q.outbox.Len() == 0 {
		q.former = nil
		if q.deleted {
			delete(s.queues, q.id)
			return
		}
	}
	s.processQueue(q)
}

// dropOutbox releases the letters from..to of the outbox and returns how many of them were dead letters.
func (s *Set) dropOutbox(q *queue, from, to uint64) (letters uint32) {
	q.ownExtras()
	q.outbox.Take(from, to, func(chunk *runs.Chunk[departure], taken uint64) {
		chunk.Item.Select(taken, func(r runs.Run) {
			q.outboxBytes -= r.Bytes()
			s.releaseBytes(&r)
		})
		if chunk.Item.Note.move == nil {
			letters += uint32(bits.OnesCount64(taken))
		}
		s.leaveOutbox(q.id, chunk, taken, true)
	})
	return letters
}

// dropLetters releases all dead letters of a queue and returns their count. Messages that a job is moving are kept.
func (s *Set) dropLetters(q *queue) (count int64) {
	var died []span
	joins := false
	q.outbox.Each(func(c *runs.Chunk[departure]) {
		if c.Item.Note.move == nil {
			if !joins {
				died = append(died, span{first: c.First})
			}
			died[len(died)-1].last = c.First + uint64(bits.Len64(c.Open)) - 1
			count += int64(bits.OnesCount64(c.Open))
		}
		joins = c.Item.Note.move == nil
	})
	for _, some := range died {
		s.dropOutbox(q, some.first, some.last)
	}
	return count
}

// DeadLetter is a range of outbox messages that are adjacent in the log and have the same reason.
type DeadLetter struct {
	Number     uint64 // outbox number of the first
	Count      uint32
	Index      uint64
	Offset     uint32
	Stride     uint32
	Reason     Reason
	Flagged    bool
	Deliveries uint32
	Acquired   uint32
	To         *Target // the target of moved messages; nil: they are dead letters
}

// Outbox visits a queue's letters starting at number from, oldest first, until visit returns false.
func (s *Set) Outbox(id ID, from uint64, visit func(DeadLetter) bool) {
	q := s.queues[id]
	if q == nil {
		return
	}
	stop := false
	q.outbox.From(from, func(c *runs.Chunk[departure]) bool {
		eachFrom(c, from, func(number uint64, r runs.Run) {
			if stop {
				return
			}
			d := DeadLetter{
				Number: number, Count: r.Count, Index: r.Index, Offset: r.Offset, Stride: r.Stride,
				Reason: c.Item.Note.reason, Flagged: c.Item.Note.flagged, Deliveries: r.Deliveries, Acquired: r.Acquired,
			}
			if c.Item.Note.move != nil {
				d.To = &c.Item.Note.move.Target
			}
			stop = !visit(d)
		})
		return !stop
	})
}
