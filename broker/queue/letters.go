package queue

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// letters records, by source queue, which letters from other queues' outboxes have arrived. A forwarder retries after a crash, after a
// leader change, and when another of a letter's targets has rejected it. A letter that has already arrived is then confirmed but not
// enqueued again.
//
// Each letter carries a floor below which its source has no letters left. All numbers below the floor form one span, and the spans above it
// are not many more than the letters in flight.
type letters map[ID]*sourceLetters

// sourceLetters is the numbers of the letters received from one source.
type sourceLetters struct {
	Numbers
	used uint64 // entry of the last letter
}

// sourcesMax is how many sources a queue remembers; at that limit the least recently used quarter is evicted. From format.V3 on the limit
// doubles instead, up to sourcesBusyMax, if that quarter has sent letters within the last sourceRecent entries: those may be sent again.
//
// spansMax is how many spans it remembers per source; beyond that the second lowest is dropped. To get there, that many letters must go
// elsewhere while an older one is still pending.
const (
	sourcesMax     = 4096
	sourcesBusyMax = 1 << 17
	sourceRecent   = 1 << 17
	spansMax       = 4096
)

// lettersPerMs exceeds the average number of letters that an outbox receives per millisecond.
const lettersPerMs = 1 << 21

// renumberLetters derives the numbers of future letters from the time, so that none is reused. A group that starts again may have lost its
// log or the log's tail, while targets in other groups still remember its letters and would drop new ones as duplicates.
//
// The time of a lost log may have been ahead of all clocks, so a group that starts empty also gets new source IDs.
func (s *Set) renumberLetters() {
	if s.letterNumberFloor == 0 && len(s.queues) == 0 {
		s.sourceOffset = uint64(s.logTime())
	}
	s.letterNumberFloor = max(s.letterNumberFloor, uint64(s.logTime())*lettersPerMs)
	for _, q := range s.queues {
		q.outboxNext = max(q.outboxNext, s.letterNumberFloor)
	}
}

// recordLetter records that a letter has arrived, and reports whether it is new.
func (q *queue) recordLetter(l *message.Letter, index uint64, at format.Version) (fresh bool) {
	q.ownExtras()
	if q.letters == nil {
		q.letters = letters{}
	}
	a := q.letters[ID(l.Source)]
	if a == nil {
		q.letters.makeRoom(index, at)
		a = &sourceLetters{}
		q.letters[ID(l.Source)] = a
	}
	a.used = index
	a.raiseFloor(l.Floor)
	fresh = a.Add(l.Number)
	if len(a.spans) > spansMax {
		a.spans = slices.Delete(a.spans, 1, 2)
	}
	return fresh
}

// have reports whether a letter has already arrived.
func (p letters) have(l *message.Letter) bool {
	a := p[ID(l.Source)]
	return a != nil && a.Has(l.Number)
}

// mayHaveForgotten reports whether a letter could be in a span that was dropped. Letters that are still to come, which are at most half of
// spansMax, may have joined that many spans since.
func (p letters) mayHaveForgotten(l *message.Letter) bool {
	a := p[ID(l.Source)]
	return a != nil && len(a.spans) >= spansMax/2 && l.Number < a.spans[len(a.spans)-1].first
}

// raiseFloor merges all numbers below floor into the first span. None of them will be sent again, and a duplicate that was delayed in
// transit is not mistaken for a new letter.
func (a *sourceLetters) raiseFloor(floor uint64) {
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

func (p letters) makeRoom(index uint64, at format.Version) {
	if len(p) < sourcesMax || bits.OnesCount(uint(len(p))) > 1 {
		return
	}
	ids := slices.SortedFunc(maps.Keys(p), func(a, b ID) int {
		return cmp.Or(cmp.Compare(p[a].used, p[b].used), cmp.Compare(a, b))
	})
	oldest := ids[:len(p)/4]
	if at >= format.V3 && len(p) < sourcesBusyMax && index-p[oldest[len(oldest)-1]].used < sourceRecent {
		return
	}
	for _, id := range oldest {
		delete(p, id)
	}
}
