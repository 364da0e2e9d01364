package queue

import (
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// producers is a queue's state for producers that number their messages. It is used to detect duplicates.
type producers map[uint64]*producer

type producer struct {
	last    uint64  // the highest number accepted
	refused Numbers // numbers that were refused and may be resent, even after later ones were accepted; from format.V3 on
	used    uint64  // entry of its last message
}

// producersMax is how many producers a queue remembers; at that limit the least recently used one is evicted.
const producersMax = 1024

// refusedMax is how many spans of refused numbers a queue remembers per producer. Beyond that the two lowest are merged: an accepted
// message between them is duplicated if it is resent, but none is lost.
const refusedMax = 4096

// checkAndRecordRepeat reports whether the queue has already received a producer's message or a letter, and records it if not. unsent is
// the numbers that the producer's session has rejected itself: see Unsent.
func (q *queue) checkAndRecordRepeat(h *message.Head, index uint64, at format.Version, unsent Numbers) bool {
	if h.Flags&message.FlagLetter != 0 {
		return !q.recordLetter(&h.Letter, index, at)
	}
	if h.Flags&message.FlagProducer == 0 {
		return false
	}
	p := q.producer(h.Producer, index)
	if h.Sequence <= p.last {
		return !p.refused.remove(h.Sequence)
	}
	for _, s := range unsent.spans {
		if first, last := max(s.first, p.last+1), min(s.last, h.Sequence-1); first <= last {
			p.refused.join(span{first, last})
		}
	}
	p.refused.Limit(refusedMax)
	p.refused.remove(h.Sequence)
	p.last = h.Sequence
	return false
}

// isRepeat returns what checkAndRecordRepeat would, without recording anything.
func (q *queue) isRepeat(h *message.Head) bool {
	if h.Flags&message.FlagLetter != 0 {
		return q.letters.have(&h.Letter)
	}
	if h.Flags&message.FlagProducer == 0 {
		return false
	}
	p := q.producers[h.Producer]
	if p == nil {
		return h.Sequence == 0 // numbers begin with 1
	}
	return h.Sequence <= p.last && !p.refused.Has(h.Sequence)
}

// refuse records that a producer's message was refused, so that it is not taken for a duplicate when it is resent after later ones.
func (s *Set) refuse(q *queue, h *message.Head) {
	if s.format < format.V3 || h.Flags&message.FlagProducer == 0 || h.Flags&message.FlagLetter != 0 {
		return
	}
	p := q.producer(h.Producer, s.index)
	p.refused.Add(h.Sequence)
	p.refused.Limit(refusedMax)
}

// unsent returns the sequence numbers that a message's session has rejected itself.
func (s *Set) unsent(p *publish, h *message.Head) Numbers {
	if h.Flags&message.FlagProducer == 0 {
		return Numbers{}
	}
	if p.waited != nil {
		return p.waited.unsent
	}
	if ses := s.sessions[s.from]; ses != nil {
		return ses.unsent
	}
	return Numbers{}
}

// apply records the sequence numbers that a session has rejected itself. Parked runs share the set, so it is replaced and never modified.
func (u *Unsent) apply(s *Set) {
	s.session(s.from).unsent = u.Numbers
}

// producer returns the state of a producer, and creates it if necessary.
func (q *queue) producer(id, index uint64) *producer {
	q.ownExtras()
	if q.producers == nil {
		q.producers = producers{}
	}
	p := q.producers[id]
	if p == nil {
		q.producers.makeRoom()
		p = &producer{}
		q.producers[id] = p
	}
	p.used = index
	return p
}

func (p producers) makeRoom() {
	if len(p) < producersMax {
		return
	}
	oldest, found := uint64(0), false
	for id, one := range p {
		if !found || one.used < p[oldest].used || one.used == p[oldest].used && id < oldest {
			oldest, found = id, true
		}
	}
	delete(p, oldest)
}
