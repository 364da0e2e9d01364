// Package queue owns the queue machine: all queues of one group, changed by commands, answering with effects.
//
// It has no clock, lock, goroutine, logger, random number or environment: the same commands produce the same state and the same effects on
// every member of the group and in every run.
//
//  1. A session gathers commands in a Batch; the group's log orders batches into entries.
//  2. Set.Apply decodes the commands of an entry one after another. A publish becomes runs in its queues; an ack removes runs from a consumer's ledger.
//  3. Every command ends in processQueue for the queues it touched: checkout delivers ready messages to consumers with capacity, old
//     messages expire, length limits are enforced, and the next alarm is set.
//  4. Effects tell the leader what to do. Changes in the log's live bytes are reported to the account function.
//
// The commands are in command.go, their encoding in wire.go. Package runs holds the in-memory layout of messages.
package queue

import (
	"cmp"
	"slices"

	"github.com/warrenmq/warren/broker/queue/codec"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// Set is the queues of one group. owner: the group's log
type Set struct {
	// Died is called, while an entry is applied, for messages that die and for at-least-once letters that have arrived. It is not part of
	// the state and must not touch it. Nil: they are not counted.
	Died func(c *Config, reason Reason, count uint32, arrived bool)
	// Deleted is called in the same way for a queue that a client deletes, also if it is absent.
	Deleted func(ID)
	// Spill is lent the effects so far, between two batches, once there are EffectsMax. Apply does not return those. It may read the state.
	// Nil: Apply returns all.
	Spill func([]Effect)
	// Now returns log time for Info, which is asked between entries. Apply does not call it. Nil: the time of the last entry.
	Now func() int64
	// Discount is called beside account, for every change in the live bytes that are left to other queues: see runs.Run.Discount. It may be nil.
	Discount func(index uint64, bytes int64)

	queues            map[ID]*queue
	sessions          map[SessionKey]*session
	recent            *session
	parked            parkedRuns
	revision          uint64         // the newest metadata revision that the leader may have lacked; see Knows
	configured        int64          // revision of the metadata that the queues are configured by; see Configured
	letterNumberFloor uint64         // the lowest number for a new queue's letters; 0: there was no TakeOver
	sourceOffset      uint64         // log time of a first TakeOver that found no queues, else 0; see Origin.Source
	era, eraBegan     uint64         // the last Era, and the entry that first named it
	format            format.Version // governs behaviour and snapshots; see Raise
	lag, skipped      int64          // how far log time is behind the system clock, and ahead of now; see lag.go
	unacked           int64          // messages, of all queues
	alarms            alarms
	meter             meter // counts usage
	jobs              map[ID][]*Job
	account           func(index uint64, bytes int64)
	shared            *Config // of the queue that was configured last: most are configured alike

	// of the entry being applied
	index      uint64
	now        int64
	woken      int64 // time of the last WakeAt
	out        []Effect
	from       SessionKey
	seq        uint64
	beginning  bool // a new leader's first batch is being applied: lost sessions may not be known yet
	early      bool // it may not be on the disk yet: see early.go
	liveChange liveBytesDelta

	reader  codec.Codec // scratch, like the fields below
	publish publish     // the commands that come with every burst
	settles Settle
	credits Credit
	returns Return
	gets    Get
}

// EffectsMax is how many effects gather before Set.Spill takes them. A few bytes of acknowledgements can cause a thousand deliveries.
const EffectsMax = 1 << 13

// liveBytesDelta accumulates changes in the live bytes of one entry.
type liveBytesDelta struct {
	index           uint64
	bytes, discount int64
}

// NewSet makes an empty set. account is called for every change in the live bytes of an entry.
func NewSet(account func(index uint64, bytes int64)) *Set {
	return &Set{queues: map[ID]*queue{}, sessions: map[SessionKey]*session{}, account: account, format: format.V2}
}

// Apply applies one entry to the queues and appends the effects to out. An error means that the entry contains something this version does
// not know; the state is then unusable.
func (s *Set) Apply(e *oplog.Entry, out []Effect) ([]Effect, error) {
	s.index, s.out = e.Index, out
	before, restarted := s.now, beginsWith(e, OpRestarted)
	if restarted {
		s.skipLag(e.Time)
	}
	s.now = max(s.now, e.Time-s.skipped)
	if s.meter.on {
		s.meter.turn(s.logTime())
	}
	if s.beginning, s.early = restarted || beginsWith(e, OpBegan), onlyEarly(e); s.beginning {
		s.renewLeases()
	} else if !s.early {
		s.elapse(before)
	}
	for i := range e.Batches {
		if len(s.out) >= EffectsMax && s.Spill != nil {
			s.Spill(s.out)
			s.out = s.out[:0]
		}
		if err := s.applyBatch(&e.Batches[i]); err != nil {
			return s.out, err
		}
		if s.beginning { // deliver nothing until the leader has reported the lost sessions
			s.beginning = false
			s.elapse(before)
		}
	}
	s.wake()
	s.reportLive()
	s.publish, s.reader = publish{}, codec.Codec{} // they would keep the whole entry in memory
	out, s.out = s.out, nil
	return out, nil
}

func (s *Set) applyBatch(b *oplog.Batch) error {
	s.from, s.seq = SessionKey{Node: b.From.Node, Session: b.From.Session}, b.From.Seq
	again := false
	if b.From.Seq != 0 && s.from.Node != Forwarders {
		if b.From.Seq > 1 && s.format >= format.V3 && s.known(s.from) == nil {
			return nil // a gap as below, or the session has ended and is forgotten
		}
		ses := s.session(s.from)
		if b.From.Seq > ses.last+1 {
			return nil // an earlier batch was lost: both are resubmitted, in order
		}
		again = b.From.Seq <= ses.last
		ses.last = max(ses.last, b.From.Seq)
	}
	for data, at := b.Data, b.At; len(data) > 0; {
		n := commandLength(data)
		if n == 0 {
			return ErrCommand
		}
		if err := s.applyCommand(Op(data[0]), data[:n], at, again); err != nil {
			return err
		}
		data, at = data[n:], at+n
	}
	if b.From.Seq != 0 && s.parked.batches[batchKey{s.from, s.seq}] == 0 {
		s.emit(Effect{Kind: Applied, To: s.from, Number: b.From.Seq})
	}
	return nil
}

func (s *Set) applyCommand(op Op, command []byte, at uint32, again bool) error {
	if op == OpPublish {
		if err := s.publish.decode(command[commandHead:], at+commandHead); err != nil {
			return err
		}
		s.publish.again = again
		return s.applyPublish(&s.publish)
	}
	c, err := s.open(op, command)
	if err != nil {
		return err
	}
	if raise, ok := c.(*Raise); ok {
		return s.raise(raise.Format)
	}
	s.atLeast(op.since())
	if again {
		s.answerAgain(c)
	} else {
		c.apply(s)
	}
	return nil
}

// apply resets the revision that earlier leaders had to wait for: a restored metadata store counts revisions from scratch and would never
// reach it. This is safe because the new leader treats no queue as deleted until it has caught up with the store as of its election.
func (*TakeOver) apply(s *Set) {
	s.revision = 0
	s.renumberLetters()
}

func (k *Knows) apply(s *Set) { s.revision = max(s.revision, k.Revision) }

func (c *Configured) apply(s *Set) { s.configured = c.Revision }

// Configured returns the metadata revision that the queues are configured by, 0 if none has been recorded.
func (s *Set) Configured() int64 { return s.configured }

func (s *Set) emit(e Effect) { s.out = append(s.out, e) }

func (s *Set) answer(request uint32, outcome Outcome, ready uint64) {
	s.answerFor(0, request, outcome, ready)
}

// answerFor is answer for a request about a consumer. The answer is ordered after that consumer's deliveries.
func (s *Set) answerFor(consumer, request uint32, outcome Outcome, ready uint64) {
	if request != 0 {
		s.emit(Effect{Kind: Answer, To: s.from, Consumer: consumer, Request: request, Outcome: outcome, Ready: ready})
	}
}

// retainBytes counts the bytes of r as live; releaseBytes undoes that.
func (s *Set) retainBytes(r *runs.Run)  { s.changeLive(r.Index, r.Live(), r.Discount()) }
func (s *Set) releaseBytes(r *runs.Run) { s.changeLive(r.Index, -r.Live(), -r.Discount()) }

func (s *Set) changeLive(index uint64, bytes, discount int64) {
	if s.liveChange.index != index {
		s.reportLive()
		s.liveChange.index = index
	}
	s.liveChange.bytes += bytes
	s.liveChange.discount += discount
}

func (s *Set) reportLive() {
	change := &s.liveChange
	if change.bytes != 0 {
		s.account(change.index, change.bytes)
	}
	if change.discount != 0 && s.Discount != nil {
		s.Discount(change.index, change.discount)
	}
	change.bytes, change.discount = 0, 0
}

// processQueue delivers, expires and drops messages and sets the next alarm, after a command has touched a queue.
func (s *Set) processQueue(q *queue) { s.processForReaders(q, q.consumers) }

// processForConsumer is processQueue after a command that touched only one consumer. The other readers of a stream already have all they
// can take, unless a scan was interrupted.
func (s *Set) processForConsumer(c *consumer) {
	if q := c.queue; q.scanning {
		s.processQueue(q)
	} else {
		s.processForReaders(q, []*consumer{c})
	}
}

// processForReaders is processQueue that feeds only the given readers of a stream.
func (s *Set) processForReaders(q *queue, readers []*consumer) {
	if q.deleted {
		return
	}
	if q.config.Type == Stream {
		s.feed(q, readers)
		s.trim(q)
		s.arm(q)
		return
	}
	s.releaseDue(q)
	s.checkout(q)
	s.expire(q)
	s.limit(q)
	q.noteWaits(s.now)
	s.arm(q)
}

// ids returns the queues in order.
func (s *Set) ids() []ID { return sortedIDs(s.queues) }

// sorted returns a session's consumers in order.
func (ses *session) sorted() []*consumer {
	return ses.consumersWhere(func(*consumer) bool { return true })
}

// consumersWhere returns the session's consumers for which meant is true, in order.
func (ses *session) consumersWhere(meant func(*consumer) bool) (list []*consumer) {
	for _, c := range ses.consumers {
		if meant(c) {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b *consumer) int { return cmp.Compare(a.id, b.id) })
	return list
}
