package queue

import (
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// producers is what a queue remembers of the producers that number their messages: a message that comes again is recognised.
type producers map[uint64]*producer

type producer struct {
	last    uint64  // the highest number that was taken
	refused Numbers // what was refused, and may come again though later ones were taken; from format.V3 on
	used    uint64  // entry of its last message
}

// producersMax is how many producers a queue remembers; then the one that was silent longest is forgotten.
const producersMax = 1024

// refusedMax is how many spans of refused numbers a queue remembers of a producer. Then the two lowest become one: a message
// between them that was taken is taken once more if it comes again, and none is lost.
const refusedMax = 4096

// repeated reports whether a producer's message, or a letter, is in the queue already, and notes it if it is not. unsent is what the
// producer's session has refused itself: see Unsent.
func (q *queue) repeated(h *message.Head, index uint64, unsent Numbers) bool {
	if h.Flags&message.FlagLetter != 0 {
		return !q.note(&h.Letter, index)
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

// repeats reports whether repeated will say so.
func (q *queue) repeats(h *message.Head) bool {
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

// refuse notes that a message was refused: it has not arrived, whatever comes behind it.
func (s *Set) refuse(q *queue, h *message.Head) {
	if s.format < format.V3 || h.Flags&message.FlagProducer == 0 || h.Flags&message.FlagLetter != 0 {
		return
	}
	p := q.producer(h.Producer, s.index)
	p.refused.Add(h.Sequence)
	p.refused.Limit(refusedMax)
}

// unsent returns what the session of a message has refused itself.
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

// apply notes what a session has refused itself. What waits for its queue shares the set: it is replaced, never changed.
func (u *Unsent) apply(s *Set) {
	s.session(s.from).unsent = u.Numbers
}

// producer finds a producer, or begins to remember it.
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
