package queue

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// A message may arrive before its queue is declared, if the publisher's node learned of the queue before this group's leader did. Such
// messages are parked. They are enqueued in order as soon as the queue is declared, and are confirmed only then. A Delete means that the
// queue does not exist any more, and that they are unroutable.

// parkedRun is messages that wait for their queue to be declared: one run, as it would be enqueued.
type parkedRun struct {
	runs.Run
	to      SessionKey
	channel uint16
	number  uint64  // of the first message; 0: this run sends no confirm or nack
	seq     uint64  // of the batch, which counts as applied only once they are confirmed or nacked
	head    []byte  // of the first record
	unsent  Numbers // the numbers that its session had rejected by then; from format.V3 on
}

// parkedMost limits the number of parked runs. Further messages are refused, but see mustWait.
const parkedMost = 1 << 16

// parkedRuns holds the parked messages, by queue.
type parkedRuns struct {
	queues  map[ID][]parkedRun
	count   int
	batches map[batchKey]int // runs per batch that still owe a confirm or nack
}

// batchKey names a batch of a session.
type batchKey struct {
	session SessionKey
	seq     uint64
}

func (w *parkedRuns) add(id ID, e parkedRun) {
	if w.queues == nil {
		w.queues, w.batches = map[ID][]parkedRun{}, map[batchKey]int{}
	}
	w.queues[id] = append(w.queues[id], e)
	w.count++
	if e.number != 0 && e.seq != 0 {
		w.batches[batchKey{e.to, e.seq}]++
	}
}

// take removes and returns the runs that are parked for a queue.
func (w *parkedRuns) take(id ID) []parkedRun {
	waiting := w.queues[id]
	delete(w.queues, id)
	w.count -= len(waiting)
	return waiting
}

// answered records that a run was confirmed or nacked, and reports whether it was the last of its batch.
func (w *parkedRuns) answered(e *parkedRun) bool {
	if e.number == 0 || e.seq == 0 {
		return false
	}
	key := batchKey{e.to, e.seq}
	if w.batches[key]--; w.batches[key] > 0 {
		return false
	}
	delete(w.batches, key)
	return true
}

// parkRun parks a run for a queue that is not here, and notifies the leader of the first such run. all is the result in the run's other
// queues so far; the updated result is returned. Only one of the missing queues owes the confirm, initially the first; see transferConfirm
// and takeConfirm. From format.V3 on there must then be room for the others too.
func (s *Set) parkRun(p *publish, id ID, number uint64, r runs.Run, all publishResult) publishResult {
	head, err := message.HeadOf(p.records[r.Offset-p.at:])
	pieces, queues := uint32(1), int64(1)
	if p.confirm && s.format >= format.V3 && s.missing(p) > 1 {
		pieces = r.Count // each message is confirmed separately
		if all == taken {
			queues = int64(s.missing(p))
		}
	}
	if err != nil || int64(pieces)*queues > int64(parkedMost-s.parked.count) && !s.mustWait(p, head) {
		return refused
	}
	if !p.confirm || all != taken {
		number = 0
	}
	if len(s.parked.queues[id]) == 0 {
		s.emit(Effect{Kind: Unknown, Queue: id})
	}
	s.retainBytes(&r)
	e := parkedRun{to: s.from, channel: p.channel, number: number, seq: s.seq, head: slices.Clone(head)}
	if ses := s.sessions[s.from]; ses != nil {
		e.unsent = ses.unsent
	}
	for each := r.Count / pieces; r.Count > 0; {
		e.Run = r.Take(each)
		s.parked.add(id, e)
		if e.number != 0 {
			e.number += uint64(each)
		}
	}
	if all == refused {
		return refused
	}
	return waits
}

// mustWait reports whether a message has a producer sequence number and a publisher that would resend it after a nack. With no queue to
// record the refusal, the resent message would be dropped as a duplicate. The sessions' windows limit the number of such messages. From
// format.V3 on.
func (s *Set) mustWait(p *publish, head []byte) bool {
	var h message.Head
	return s.format >= format.V3 && p.confirm && message.ParseHead(head, &h) == nil && h.Flags&message.FlagProducer != 0
}

// separate splits parked runs into single messages, so that each is confirmed separately, as parkRun does from format.V3 on.
func (w *parkedRuns) separate() {
	all := w.queues
	*w = parkedRuns{}
	for id, waiting := range all {
		for _, e := range waiting {
			for rest := e.Run; rest.Count > 0; {
				e.Run = rest.Take(1)
				w.add(id, e)
				if e.number != 0 {
					e.number++
				}
			}
		}
	}
}

// missing counts the queues of a publish that are not here.
func (s *Set) missing(p *publish) (n int) {
	for i := range len(p.targets) / 8 {
		if s.queues[p.target(i)] == nil {
			n++
		}
	}
	return n
}

// transferConfirm passes the duty to confirm a message, which has reached one queue, to another queue for which it is still parked and
// which may refuse it. It reports whether there is such a queue.
func (s *Set) transferConfirm(e *parkedRun) bool {
	if e.number == 0 {
		return false
	}
	next := s.parkedElsewhere(e, false)
	if next == nil {
		return false
	}
	if next.number = e.number; e.seq != 0 {
		s.parked.batches[batchKey{e.to, e.seq}]++
	}
	return true
}

// takeConfirm takes the duty to answer for a message, which a queue has refused, from the queue that would confirm it later. It reports
// whether there is such a queue.
func (s *Set) takeConfirm(e *parkedRun) bool {
	owing := s.parkedElsewhere(e, true)
	if owing != nil {
		e.number, owing.number = owing.number, 0
	}
	return owing != nil
}

// parkedElsewhere returns e's message as it is parked for the lowest queue that owes its confirm, or that does not; nil if there is none.
func (s *Set) parkedElsewhere(e *parkedRun, owes bool) (same *parkedRun) {
	if e.Count != 1 || s.format < format.V3 {
		return nil
	}
	lowest := ID(0)
	for id, waiting := range s.parked.queues {
		at, found := slices.BinarySearchFunc(waiting, e, func(a parkedRun, b *parkedRun) int { return a.Place().Compare(b.Place()) })
		if found && waiting[at].Count == 1 && (waiting[at].number != 0) == owes && (same == nil || id < lowest) {
			same, lowest = &waiting[at], id
		}
	}
	return same
}

// enqueueParked enqueues the runs that were parked for a queue.
func (s *Set) enqueueParked(q *queue) {
	waiting := s.parked.take(q.id)
	if len(waiting) == 0 {
		return
	}
	from, seq := s.from, s.seq
	var h message.Head
	for i := range waiting {
		e := &waiting[i]
		if message.ParseHead(e.head, &h) == nil { // as when it was published
			s.from, s.seq = e.to, e.seq
			p := publish{confirm: e.number != 0, channel: e.channel, targets: le.AppendUint64(nil, uint64(q.id)), waited: e}
			s.publishRun(&p, e.number, &h, e.Run)
		}
		s.finishParked(e)
	}
	s.from, s.seq = from, seq
	s.processQueue(q)
}

// discardParked drops the runs parked for a queue that will not be declared, and confirms them like unroutable messages; but see reroutes.
func (s *Set) discardParked(id ID) {
	waiting := s.parked.take(id)
	for i := range waiting {
		e := &waiting[i]
		switch {
		case e.number == 0:
		case s.reroutes(e.to):
			s.emit(Effect{Kind: Refuse, To: e.to, Channel: e.channel, Number: e.number, Count: e.Count})
		case !s.transferConfirm(e):
			s.emit(Effect{Kind: Confirm, To: e.to, Channel: e.channel, Number: e.number, Count: e.Count})
		}
		s.finishParked(e)
	}
}

// reroutes reports whether a publisher gets a nack for messages to a deleted queue. From format.V3 on a forwarder does, so that it can
// reroute or keep a letter that must not be lost.
func (s *Set) reroutes(from SessionKey) bool { return from.Node == Forwarders && s.format >= format.V3 }

// finishParked releases a parked run that has been answered, and reports its batch as applied if it was the last.
func (s *Set) finishParked(e *parkedRun) {
	s.releaseBytes(&e.Run)
	if s.parked.answered(e) {
		s.emit(Effect{Kind: Applied, To: e.to, Number: e.seq})
	}
}

// awaits reports whether a message of the current session is parked and will be confirmed or nacked later.
func (s *Set) awaits(channel uint16, number uint64) bool {
	for _, waiting := range s.parked.queues {
		for i := range waiting {
			e := &waiting[i]
			if e.to == s.from && e.channel == channel && e.number != 0 && number >= e.number && number-e.number < uint64(e.Count) {
				return true
			}
		}
	}
	return false
}

// Awaited visits the queues that have parked messages, in order.
func (s *Set) Awaited(visit func(ID)) {
	for _, id := range slices.Sorted(maps.Keys(s.parked.queues)) {
		visit(id)
	}
}

// eachParked visits the parked runs.
func (s *Set) eachParked(visit func(*runs.Run)) {
	s.Awaited(func(id ID) {
		for i := range s.parked.queues[id] {
			visit(&s.parked.queues[id][i].Run)
		}
	})
}

// Revision is the metadata revision that the leader must have before it may conclude that a queue does not exist. A publisher's node has
// routed messages by that revision.
func (s *Set) Revision() uint64 { return s.revision }
