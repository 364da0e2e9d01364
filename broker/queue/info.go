package queue

import (
	"slices"

	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// Counts is how many messages and consumers a queue has.
type Counts struct {
	Ready     uint64
	Unacked   uint64
	Kept      uint64 // other messages of a quorum queue: delayed retries, and unconfirmed at-least-once dead letters
	Consumers uint32

	// Set by callers that know about the metadata and other nodes.
	Absent bool // the queue has been deleted, or has not been created yet
	Doomed bool // about to be deleted: its metadata, though a message has revived it, or with consumers that seem lost, its node or its connection
	Ended  bool // doomed for the first of these reasons: its consumers do not save it from a removal in flight
}

// Messages is the queue's total, as RabbitMQ counts it.
func (c Counts) Messages() uint64 { return c.Ready + c.Unacked + c.Kept }

// Counts returns the counts of a queue; ok is false if it is not here.
func (s *Set) Counts(id ID) (c Counts, ok bool) {
	q := s.live(id)
	if q == nil {
		return c, false
	}
	return q.counts(), true
}

// Ready visits the log positions of a queue's ready messages that were never delivered, oldest first within a priority, until visit returns false.
func (s *Set) Ready(id ID, visit func(oplog.Span) bool) {
	q := s.live(id)
	if q == nil {
		return
	}
	more := true
	q.lanes.Within(0, Everything, func(r *runs.Run) {
		for i := uint32(0); i < r.Count && more; i++ {
			more = visit(oplog.Span{Index: r.Index, Offset: r.Offset + i*r.Stride, Length: r.Stride - runs.RecordGap})
		}
	})
}

// Origin describes the queue that a dead letter comes from.
type Origin struct {
	ID     ID
	VHost  string
	Name   string
	Config Config // routes its letters, even if its dead-letter exchange has since been unset
	Source uint64 // identifies it to the letters' targets
	Floor  uint64 // the lowest number in its outbox, 0 if that is empty
	Ended  bool   // it is deleted; only its outbox remains
	Format format.Version
}

// Origin describes a queue as the source of its dead letters; ok is false if nothing is left of the queue.
func (s *Set) Origin(id ID) (o Origin, ok bool) {
	q := s.queues[id]
	if q == nil {
		return Origin{ID: id}, false
	}
	floor, _ := q.outbox.First()
	return Origin{
		ID: id, VHost: q.vhost, Name: q.name, Config: q.lettersConfig(), Source: uint64(id) + s.sourceOffset, Floor: floor, Ended: q.deleted, Format: s.format,
	}, true
}

// OutboxNumbers returns the lowest number in a queue's outbox, and the one that its next letter will have. They are equal if it is empty.
func (s *Set) OutboxNumbers(id ID) (first, next uint64) {
	q := s.queues[id]
	if q == nil {
		return 0, 0
	}
	if q.outbox.Len() == 0 {
		return q.outboxNext, q.outboxNext
	}
	first, _ = q.outbox.First()
	return first, q.outboxNext
}

// Config returns a queue's configuration; ok is false if it is not here.
func (s *Set) Config(id ID) (config Config, ok bool) {
	q := s.live(id)
	if q == nil {
		return Config{}, false
	}
	return *q.config, true
}

// Pending visits the effects that a new leader must perform: for pending dead letters and jobs, queues with parked messages, and the next wake-up.
func (s *Set) Pending(visit func(Effect)) {
	s.Awaited(func(id ID) { visit(Effect{Kind: Unknown, Queue: id}) })
	for _, id := range s.ids() {
		if s.queues[id].outbox.Len() > 0 {
			visit(Effect{Kind: DeadLetters, Queue: id})
		}
	}
	for _, id := range s.Working() {
		if _, can := s.NextJob(id); can {
			visit(Effect{Kind: Work, Queue: id})
		}
	}
	if q := s.alarms.first(); q != nil {
		visit(s.wakeAt(q.armed))
	}
}

// IDs returns the queues that are here, in order.
func (s *Set) IDs() []ID {
	return slices.DeleteFunc(s.ids(), func(id ID) bool { return s.live(id) == nil })
}

// Ended returns the queues that were deleted and still have messages in their outboxes, in order.
func (s *Set) Ended() []ID {
	return slices.DeleteFunc(s.ids(), func(id ID) bool { return s.live(id) != nil })
}

// Live visits the spans in the entries from <= index < to that some queue still needs.
func (s *Set) Live(from, to uint64, visit func(oplog.Span)) {
	some := func(r *runs.Run) {
		span := r.Span()
		span.Discount = uint32(r.Discount())
		visit(span)
	}
	for _, q := range s.queues {
		if q.ready+q.unacked+q.waiting.Count+q.stream.Count()+int64(q.outbox.Len()) > 0 {
			q.within(from, to, s.unackedRetainsBytes(q), some)
		}
	}
	s.eachParked(func(r *runs.Run) {
		if r.Index >= from && r.Index < to {
			some(r)
		}
	})
}

// Messages visits the log positions of all messages of a queue, in any state: ready, unacked, delayed, or in the outbox. delivered is
// whether a consumer may have had the message.
func (s *Set) Messages(id ID, visit func(at oplog.Span, delivered bool)) {
	q := s.queues[id]
	if q == nil {
		return
	}
	each := func(r *runs.Run, delivered bool) {
		for i := range r.Count {
			visit(oplog.Span{Index: r.Index, Offset: r.Offset + i*r.Stride, Length: r.Stride - runs.RecordGap}, delivered)
		}
	}
	rejected := map[runs.Place]bool{}
	q.outbox.Each(func(c *runs.Chunk[departure]) {
		c.Item.Select(c.Open, func(r runs.Run) { rejected[r.Place()] = c.Item.Note.move == nil && c.Item.Note.reason == Rejected })
	})
	q.within(0, Everything, false, func(r *runs.Run) {
		each(r, r.Flags&runs.Redelivered != 0 || r.Index < s.eraBegan || rejected[r.Place()])
	})
	if q.config.Type != Stream {
		q.unackedWithin(0, Everything, func(r *runs.Run) { each(r, true) })
	}
}

// Keeps reports whether the messages of an earlier delivery are still stored. Before format.V3, a stream's retention dropped them even
// while they were unacked.
func (s *Set) Keeps(delivery *Effect) bool {
	if !delivery.Stream || s.format >= format.V3 {
		return true
	}
	q := s.queues[delivery.Queue]
	if q == nil || q.stream.Segments() == 0 {
		return false
	}
	made := runs.Run{Index: delivery.Index, Offset: delivery.Offset}
	return !made.Before(q.stream.Oldest())
}

// Reckon calls account for all live bytes, as is needed after a Restore.
func (s *Set) Reckon(account func(index uint64, bytes int64)) {
	for _, id := range s.ids() {
		q := s.queues[id]
		q.within(0, Everything, s.unackedRetainsBytes(q), func(r *runs.Run) { account(r.Index, r.Live()) })
	}
	s.eachParked(func(r *runs.Run) { account(r.Index, r.Live()) })
}

// Holds reports whether any queue has ready or unacked messages. The stored messages of a stream do not count.
func (s *Set) Holds() bool {
	for _, q := range s.queues {
		if q.ready > 0 || q.unacked > 0 {
			return true
		}
	}
	return false
}

// EndsWith reports whether a queue is auto-delete and has consumers, all of which belong to sessions for which meant is true.
func (s *Set) EndsWith(id ID, meant func(SessionKey) bool) bool {
	q := s.live(id)
	return q != nil && q.config.AutoDelete && len(q.consumers) > 0 &&
		!slices.ContainsFunc(q.consumers, func(c *consumer) bool { return !meant(c.session.key) })
}
