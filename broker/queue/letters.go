package queue

import (
	"cmp"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/message"
)

// letters is which letters of other queues' outboxes have come, by the queue they are from. Their forwarder asks again after
// a crash, after a change of leader, and when another queue on a letter's way has refused it: what is here already is then
// confirmed and not taken a second time.
//
// A letter says below which number its source has none left. All below that is one span, and what is above are not many
// more than there are letters on their way.
type letters map[ID]*arrived

// arrived is the letters of one source.
type arrived struct {
	Numbers
	used uint64 // entry of the last letter
}

// sourcesMax is how many sources a queue remembers: then the quarter that was silent longest is forgotten. spansMax is how
// many spans of one: then the lowest but one is forgotten, which needs as many letters that went elsewhere while an older one
// waits.
const (
	sourcesMax = 4096
	spansMax   = 4096
)

// lettersPerMs is more letters than an outbox gets in a millisecond on average.
const lettersPerMs = 1 << 21

// renumberLetters gives the letters to come numbers that none had before. They go by the time: a group that begins anew has lost its log, or
// the end of it, while targets in other groups still know what came from there, and would take new letters for copies.
//
// The time of a log that is lost may have been ahead of all clocks. So a group that begins with nothing is another source, too.
func (s *Set) renumberLetters() {
	if s.spent == 0 && len(s.queues) == 0 {
		s.born = uint64(s.now)
	}
	s.spent = max(s.spent, uint64(s.now)*lettersPerMs)
	for _, q := range s.queues {
		q.outboxNext = max(q.outboxNext, s.spent)
	}
}

// note notes that a letter is here, and tells whether it was not.
func (q *queue) note(l *message.Letter, index uint64) (fresh bool) {
	q.ownExtras()
	if q.letters == nil {
		q.letters = letters{}
	}
	a := q.letters[ID(l.Source)]
	if a == nil {
		q.letters.makeRoom()
		a = &arrived{}
		q.letters[ID(l.Source)] = a
	}
	a.used = index
	a.settle(l.Floor)
	fresh = a.Add(l.Number)
	if len(a.spans) > spansMax {
		a.spans = slices.Delete(a.spans, 1, 2)
	}
	return fresh
}

// have reports whether a letter is here.
func (p letters) have(l *message.Letter) bool {
	a := p[ID(l.Source)]
	return a != nil && a.Has(l.Number)
}

// settle joins all numbers below floor into the first span: none of them comes again, and a copy that was held up on its
// way is not taken for a new one.
func (a *arrived) settle(floor uint64) {
	if floor == 0 || len(a.spans) > 0 && a.spans[0].first == 0 && a.spans[0].last >= floor-1 {
		return
	}
	joined, n := span{0, floor - 1}, a.find(floor)
	if n < len(a.spans) && a.spans[n].first <= floor {
		joined.last = a.spans[n].last
		n++
	}
	a.spans = slices.Replace(a.spans, 0, n, joined)
}

func (p letters) makeRoom() {
	if len(p) < sourcesMax {
		return
	}
	ids := slices.SortedFunc(maps.Keys(p), func(a, b ID) int {
		return cmp.Or(cmp.Compare(p[a].used, p[b].used), cmp.Compare(a, b))
	})
	for _, id := range ids[:sourcesMax/4] {
		delete(p, id)
	}
}
