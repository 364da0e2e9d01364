package queue

import (
	"cmp"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

func (d *Declare) apply(s *Set) {
	q := s.queues[d.Queue]
	switch {
	case q == nil, q.deleted && s.format >= format.V3:
		s.begin(d, q)
	case q.config.Type != Quorum:
		q.use(s.now)
	}
	s.answer(d.Request, Done, 0)
}

// lettersAtOnce exceeds the average number of letters that one entry adds to an outbox.
const lettersAtOnce = 1 << 24

// begin creates a queue. Its ID may have belonged to an earlier queue that deleted itself, if the broker was killed before the metadata
// were removed. before is what remains of that queue, if anything: its outbox. From format.V3 on the new queue never reuses the old one's
// letter numbers, since targets would drop such letters as duplicates.
func (s *Set) begin(d *Declare, before *queue) {
	q := s.newQueue(d.Queue, d.VHost, d.Name, d.Config)
	q.use(s.now)
	if s.format >= format.V3 {
		q.outboxNext = max(s.index*lettersAtOnce, s.letterNumberFloor)
	}
	if before != nil {
		q.ownExtras()
		q.outbox, q.outboxBytes, q.told = before.outbox, before.outboxBytes, before.told
		q.outboxNext = max(q.outboxNext, before.outboxNext)
		q.outbox.Change(func(c *runs.Chunk[departure]) {
			if m := c.Item.Note.move; m != nil {
				c.Item.Note.move = &move{formerJob, m.Target}
			}
		})
		config := before.lettersConfig()
		s.keepExchange(q, &config)
	}
	s.queues[d.Queue] = q
	s.arm(q)
	s.enqueueParked(q)
}

func (c *Configure) apply(s *Set) {
	q := s.live(c.Queue)
	if q == nil {
		return
	}
	if c.Config.ExpiresMs != q.config.ExpiresMs && q.config.Type != Quorum {
		q.use(s.now) // a classic queue's expiry restarts when the time changes
	}
	slower := q.config.ConsumerTimeoutMs
	s.configure(q, c.Config)
	if q.config.ConsumerTimeoutMs != slower {
		q.overdue = s.now
	}
	if s.beginning { // it is processed after the batch
		s.armAt(q, s.now)
		return
	}
	if q.config.ConsumerTimeoutMs != slower {
		s.cancelTimedOut(q)
	}
	s.processQueue(q)
}

func (d *Delete) apply(s *Set) {
	q := s.live(d.Queue)
	switch {
	case q == nil:
		s.discardParked(d.Queue)
		d.report(s)
		s.answer(d.Request, NoQueue, 0)
	case d.IfEmpty && q.ready > 0:
		s.answer(d.Request, NotEmpty, uint64(q.ready))
	case d.IfUnused && len(q.consumers) > 0 && q.config.Type != Stream:
		s.answer(d.Request, InUse, uint64(q.ready))
	default:
		ready := uint64(q.ready)
		s.remove(q, Done)
		d.report(s)
		s.answer(d.Request, Done, ready)
	}
}

// report calls Set.Deleted for a client's request. Its node goes on to remove the metadata even if the queue was not here.
func (d *Delete) report(s *Set) {
	if d.Request != 0 && s.Deleted != nil {
		s.Deleted(d.Queue)
	}
}

func (p *Purge) apply(s *Set) {
	q := s.live(p.Queue)
	if q == nil {
		s.answer(p.Request, NoQueue, 0)
		return
	}
	dropped := q.ready + q.waiting.Count
	q.takeAll(func(r *runs.Run) {
		q.releaseDedupKeys(r)
		s.releaseBytes(r)
	})
	if q.config.AtLeastOnce {
		dropped += s.dropLetters(q)
	}
	s.answer(p.Request, Done, uint64(dropped))
	q.noteWaits(s.now)
	s.arm(q)
}

// remove deletes a queue. why is Done if the deletion was requested; otherwise the leader must remove its metadata.
func (s *Set) remove(q *queue, why Outcome) {
	for _, c := range q.consumers {
		s.emit(Effect{Kind: Cancelled, To: c.session.key, Queue: q.id, Consumer: c.id, Channel: c.channel})
		c.gone = true
	}
	holders := slices.Concat(q.consumers, q.detached)
	q.consumers, q.detached, q.levels, q.single, q.exclusive, q.quiescing = nil, nil, nil, nil, nil, false
	q.takeAll(s.releaseBytes)
	for _, c := range holders {
		s.release(c, 0, Everything, func(r runs.Run) { s.releaseUnackedBytes(q, &r) })
		s.forget(c)
	}
	if why != Done {
		s.emit(Effect{Kind: Gone, Queue: q.id, Outcome: why})
	}
	if s.letterNumberFloor != 0 {
		s.letterNumberFloor = max(s.letterNumberFloor, q.outboxNext)
	}
	delete(s.jobs, q.id)
	q.ownExtras()
	q.deleted, q.keys, q.producers, q.letters = true, runs.Keys{}, nil, nil
	s.alarms.remove(q)
	if q.outbox.Len() == 0 {
		delete(s.queues, q.id)
	}
}

func sortSessions(list []*session) {
	slices.SortFunc(list, func(a, b *session) int {
		return cmp.Or(cmp.Compare(a.key.Node, b.key.Node), cmp.Compare(a.key.Session, b.key.Session))
	})
}

// sortedIDs returns the keys in order, for code that must not depend on map iteration order.
func sortedIDs[V any](set map[ID]V) []ID {
	ids := slices.AppendSeq(make([]ID, 0, len(set)), maps.Keys(set))
	slices.Sort(ids)
	return ids
}
