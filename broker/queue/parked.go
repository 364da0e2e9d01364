package queue

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// A message may come before its queue: whoever publishes it knew of the queue before this group's leader did. Such messages
// wait. They go into their queue, in order, as soon as it is declared, and are answered for only then; a Delete says that
// there is no such queue any more, and that they have nowhere to go.

// parkedRun is messages that wait for their queue to be declared: one run, as it would be enqueued.
type parkedRun struct {
	runs.Run
	to      SessionKey
	channel uint16
	number  uint64  // of the first message; 0: they are not answered for
	seq     uint64  // of the batch, which counts as applied only once they are answered for
	head    []byte  // of the first record
	unsent  Numbers // what its session had refused itself when it came; from format.V3 on
}

// parkedMost bounds the runs that wait. What comes beyond that is refused, but see mustWait.
const parkedMost = 1 << 16

// parkedRuns are the messages that wait, by queue.
type parkedRuns struct {
	queues  map[ID][]parkedRun
	count   int
	batches map[batchKey]int // runs of a batch that are to be answered for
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

// take returns what waits for a queue, which waits no longer.
func (w *parkedRuns) take(id ID) []parkedRun {
	waiting := w.queues[id]
	delete(w.queues, id)
	w.count -= len(waiting)
	return waiting
}

// answered notes that a run was answered for, and tells whether it was the last of its batch.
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

// hold lets a run wait for a queue that is not here; the leader hears of the first one. all is what became of it in its
// other queues, which is told anew: only one queue that messages wait for answers for them, at first the first; see passOn.
func (s *Set) hold(p *publish, id ID, number uint64, r runs.Run, all fate) fate {
	head, err := message.HeadOf(p.records[r.Offset-p.at:])
	pieces := uint32(1)
	if p.confirm && s.format >= format.V3 && s.missing(p) > 1 {
		pieces = r.Count // each message is answered for by itself
	}
	if err != nil || s.parked.count+int(pieces) > parkedMost && !s.mustWait(p, head) {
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

// mustWait reports whether a message has a producer's number, and a publisher that would send it again. No queue is here to note its refusal, and it
// would then be dropped as a copy. The windows of their sessions bound such messages. From format.V3 on.
func (s *Set) mustWait(p *publish, head []byte) bool {
	var h message.Head
	return s.format >= format.V3 && p.confirm && message.ParseHead(head, &h) == nil && h.Flags&message.FlagProducer != 0
}

// separate lets each message that waits be answered for by itself, as hold does from format.V3 on.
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

// passOn leaves the answer for a message that has arrived in one queue to another one that it waits for, and that may refuse it. It tells
// whether there is one.
func (s *Set) passOn(e *parkedRun) bool {
	if e.number == 0 || e.Count != 1 || s.format < format.V3 {
		return false
	}
	var next *parkedRun
	to := ID(0)
	for id, waiting := range s.parked.queues {
		at, found := slices.BinarySearchFunc(waiting, e, func(a parkedRun, b *parkedRun) int {
			return runs.Place{Index: a.Index, Offset: a.Offset}.Compare(runs.Place{Index: b.Index, Offset: b.Offset})
		})
		if found && waiting[at].Count == 1 && waiting[at].number == 0 && (next == nil || id < to) {
			next, to = &waiting[at], id
		}
	}
	if next == nil {
		return false
	}
	if next.number = e.number; e.seq != 0 {
		s.parked.batches[batchKey{e.to, e.seq}]++
	}
	return true
}

// arrive puts what has waited for a queue into it.
func (s *Set) arrive(q *queue) {
	waiting := s.parked.take(q.id)
	if len(waiting) == 0 {
		return
	}
	from, seq := s.from, s.seq
	var h message.Head
	for i := range waiting {
		e := &waiting[i]
		if message.ParseHead(e.head, &h) == nil { // as when it came
			s.from, s.seq = e.to, e.seq
			p := publish{confirm: e.number != 0, channel: e.channel, targets: le.AppendUint64(nil, uint64(q.id)), waited: e}
			s.publishRun(&p, e.number, &h, e.Run)
		}
		s.leaves(e)
	}
	s.from, s.seq = from, seq
	s.settle(q)
}

// turnBack answers for what waits for a queue that does not come, as for messages that were routed nowhere; but see reroutes.
func (s *Set) turnBack(id ID) {
	waiting := s.parked.take(id)
	for i := range waiting {
		e := &waiting[i]
		switch {
		case e.number == 0:
		case s.reroutes(e.to):
			s.emit(Effect{Kind: Refuse, To: e.to, Channel: e.channel, Number: e.number, Count: e.Count})
		case !s.passOn(e):
			s.emit(Effect{Kind: Confirm, To: e.to, Channel: e.channel, Number: e.number, Count: e.Count})
		}
		s.leaves(e)
	}
}

// reroutes reports whether a publisher is refused what was for a queue that has ended. From format.V3 on a forwarder is: it finds another way for
// a letter that has to arrive, or keeps it.
func (s *Set) reroutes(from SessionKey) bool { return from.Node == Forwarders && s.format >= format.V3 }

// leaves is the end of what has waited and is answered for.
func (s *Set) leaves(e *parkedRun) {
	s.releaseBytes(&e.Run)
	if s.parked.answered(e) {
		s.emit(Effect{Kind: Applied, To: e.to, Number: e.seq})
	}
}

// awaits reports whether a message of the session that asks is going to be answered for by a queue that is to come.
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

// Awaited visits the queues that messages wait for, in order.
func (s *Set) Awaited(visit func(ID)) {
	for _, id := range slices.Sorted(maps.Keys(s.parked.queues)) {
		visit(id)
	}
}

// eachEarly visits the runs that wait.
func (s *Set) eachEarly(visit func(*runs.Run)) {
	s.Awaited(func(id ID) {
		for i := range s.parked.queues[id] {
			visit(&s.parked.queues[id][i].Run)
		}
	})
}

// Revision is how new the leader's metadata must be for it to say that there is no such queue: somebody who handed
// messages in had metadata of that revision.
func (s *Set) Revision() uint64 { return s.revision }
