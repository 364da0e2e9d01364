package queue

import (
	"slices"
	"sort"
)

// Numbers is a set of numbers: spans in order, none touching the next.
type Numbers struct{ spans []span }

// span is numbers first..last.
type span struct{ first, last uint64 }

// find returns the index of the first span that does not end before n.
func (s *Numbers) find(n uint64) int {
	return sort.Search(len(s.spans), func(i int) bool { return s.spans[i].last >= n })
}

// Has reports whether a number is in the set.
func (s *Numbers) Has(n uint64) bool {
	i := s.find(n)
	return i < len(s.spans) && s.spans[i].first <= n
}

// Highest returns the highest number, 0 if there is none.
func (s *Numbers) Highest() uint64 {
	if len(s.spans) == 0 {
		return 0
	}
	return s.spans[len(s.spans)-1].last
}

// Add adds a number, and reports whether it was new.
func (s *Numbers) Add(n uint64) bool {
	if s.Has(n) {
		return false
	}
	s.join(span{n, n})
	return true
}

// AddSpan adds the numbers first..last.
func (s *Numbers) AddSpan(first, last uint64) { s.join(span{first, last}) }

// join adds a span.
func (s *Numbers) join(all span) {
	i := s.find(max(all.first, 1) - 1)
	end := i
	for ; end < len(s.spans) && s.spans[end].first <= all.last+1; end++ {
		all.first, all.last = min(all.first, s.spans[end].first), max(all.last, s.spans[end].last)
	}
	s.spans = slices.Replace(s.spans, i, end, all)
}

// Clone returns a copy.
func (s *Numbers) Clone() Numbers { return Numbers{slices.Clone(s.spans)} }

// Limit merges the two lowest spans until at most most are left. This adds the numbers between them to the set.
func (s *Numbers) Limit(most int) {
	for len(s.spans) > most {
		s.spans[0].last = s.spans[1].last
		s.spans = slices.Delete(s.spans, 1, 2)
	}
}

// remove removes a number, and reports whether it was in the set.
func (s *Numbers) remove(n uint64) bool {
	i := s.find(n)
	if i == len(s.spans) || s.spans[i].first > n {
		return false
	}
	switch at := s.spans[i]; {
	case at.first == at.last:
		s.spans = slices.Delete(s.spans, i, i+1)
	case at.first == n:
		s.spans[i].first++
	case at.last == n:
		s.spans[i].last--
	default:
		s.spans[i].last = n - 1
		s.spans = slices.Insert(s.spans, i+1, span{n + 1, at.last})
	}
	return true
}
