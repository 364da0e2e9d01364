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
	Kept      uint64 // what else a quorum queue holds: retries until they are due, and with at-least-once dead letters until their targets have them
	Consumers uint32

	// What those add who know of the metadata and of other nodes.
	Absent bool // the queue has ended, or has not begun yet
	Doomed bool // its metadata are about to go though a message has brought it back, or it is about to end: with consumers that seem lost, with its node, or its connection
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

// Ready visits the places of a queue's ready messages that were never delivered, oldest first within a priority, until
// visit says no.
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

// Origin is what a dead letter needs to know of the queue it comes from.
type Origin struct {
	ID     ID
	VHost  string
	Name   string
	Config Config // says where its letters go, also if it has no dead-letter exchange any more
	Source uint64 // by which their targets know it
	Floor  uint64 // the lowest number in its outbox, 0 if that is empty
	Ended  bool   // it is no more, but for its outbox
	Format format.Version
}

// Origin returns where dead letters come from; ok is false if nothing is left of the queue.
func (s *Set) Origin(id ID) (o Origin, ok bool) {
	q := s.queues[id]
	if q == nil {
		return Origin{ID: id}, false
	}
	floor, _ := q.outbox.First()
	return Origin{
		ID: id, VHost: q.vhost, Name: q.name, Config: q.lettersConfig(), Source: uint64(id) + s.born, Floor: floor, Ended: q.deleted, Format: s.format,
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

// Pending visits what a new leader must see to: dead letters that wait, queues that messages wait for, and the next wake-up.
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
	some := func(r *runs.Run) { visit(r.Span()) }
	for _, q := range s.queues {
		if q.ready+q.unacked+q.waiting.Count+q.stream.Count()+int64(q.outbox.Len()) > 0 {
			q.within(from, to, s.handsKeep(q), some)
		}
	}
	s.eachEarly(func(r *runs.Run) {
		if r.Index >= from && r.Index < to {
			some(r)
		}
	})
}

// Messages visits the places of all messages of a queue, whatever became of them so far: ready and handed out ones, those
// held back, and dead letters that wait.
func (s *Set) Messages(id ID, visit func(oplog.Span)) {
	q := s.queues[id]
	if q == nil {
		return
	}
	q.within(0, Everything, q.config.Type != Stream, func(r *runs.Run) {
		for i := range r.Count {
			visit(oplog.Span{Index: r.Index, Offset: r.Offset + i*r.Stride, Length: r.Stride - runs.RecordGap})
		}
	})
}

// Keeps reports whether the messages of a delivery that was made before are still there. Before format.V3 a stream dropped them by its
// retention, whoever had them in his hands.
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

// Reckon calls account for everything that is alive, as after a Restore.
func (s *Set) Reckon(account func(index uint64, bytes int64)) {
	for _, id := range s.ids() {
		q := s.queues[id]
		q.within(0, Everything, s.handsKeep(q), func(r *runs.Run) { account(r.Index, r.Live()) })
	}
	s.eachEarly(func(r *runs.Run) { account(r.Index, r.Live()) })
}

// Holds reports whether any queue has messages.
func (s *Set) Holds() bool {
	for _, q := range s.queues {
		if q.ready > 0 || q.unacked > 0 {
			return true
		}
	}
	return false
}

// EndsWith reports whether a queue is auto-deleted, has consumers, and has none but those of the sessions that are meant.
func (s *Set) EndsWith(id ID, meant func(SessionKey) bool) bool {
	q := s.live(id)
	return q != nil && q.config.AutoDelete && len(q.consumers) > 0 &&
		!slices.ContainsFunc(q.consumers, func(c *consumer) bool { return !meant(c.session.key) })
}
