package entries

import (
	"cmp"
	"slices"
	"sort"

	"github.com/warrenmq/warren/store/oplog"
)

const (
	// SegmentBytes is the usual size at which a segment is closed. Messages that are consumed immediately are freed in steps of this size, before
	// their memtable is flushed.
	SegmentBytes = 512 << 10
	// joinedShare: surviving segments are merged up to this many times that size.
	joinedShare = 8
)

// Segments tracks the live bytes of each segment. owner: the machine's goroutine
type Segments struct {
	CloseAt int64 // the size at which a segment is closed; 0: SegmentBytes

	list   []Segment
	found  int   // where find looks first: a backlog is counted and consumed in order
	Bytes  int64 // of all
	Live   int64
	Needed int64
}

// Restore loads the segments of a snapshot. live visits all live spans.
func (s *Segments) Restore(list []Segment, live func(visit func(oplog.Span))) {
	*s = Segments{CloseAt: s.CloseAt, list: make([]Segment, len(list))}
	for i := range list {
		s.list[i] = Segment{First: list[i].First, Last: list[i].Last, Bytes: list[i].Bytes}
	}
	live(func(span oplog.Span) {
		g := s.holding(span.Index)
		g.whole.bytes += int64(span.Length)
		g.divided.bytes += int64(span.Length - span.Discount)
	})
	for i := range s.list {
		g := &s.list[i]
		s.Bytes, s.Live = s.Bytes+g.Bytes, s.Live+g.Live()
		s.estimate(g)
	}
}

// estimate brings the needed bytes up to date after a change of a segment.
func (s *Segments) estimate(g *Segment) {
	needed := max(min(g.whole.estimate(), g.divided.estimate(), g.Bytes), 0)
	s.Needed += needed - g.needed
	g.needed = needed
}

// Add appends a new entry with this many bytes of data.
func (s *Segments) Add(index uint64, data int) {
	bytes := int64(Footprint(data))
	s.Bytes += bytes
	if n := len(s.list); n > 0 {
		if last := &s.list[n-1]; !last.closed && last.Bytes < s.closeAt() && last.Last+1 == index {
			last.Last, last.Bytes = index, last.Bytes+bytes
			s.estimate(last)
			return
		}
	}
	s.list = append(s.list, Segment{First: index, Last: index, Bytes: bytes})
}

func (s *Segments) closeAt() int64 { return cmp.Or(s.CloseAt, SegmentBytes) }

// Account adds to the live bytes of an entry.
func (s *Segments) Account(index uint64, bytes int64) {
	g := s.holding(index)
	g.whole.bytes, g.divided.bytes, g.unpackable = g.whole.bytes+bytes, g.divided.bytes+bytes, false
	s.Live += bytes
	if g.Live() < 0 {
		bug("entry %d: more bytes released than were live", index)
	}
	s.estimate(g)
}

// Discount adds to the live bytes of an entry that are probably counted more than once.
func (s *Segments) Discount(index uint64, bytes int64) {
	g := s.holding(index)
	g.divided.bytes -= bytes
	s.estimate(g)
}

// holding returns the segment of an entry that has live bytes.
func (s *Segments) holding(index uint64) *Segment {
	g := s.find(index)
	if g == nil {
		bug("entry %d is in no segment, and bytes of it are said to be live", index)
	}
	return g
}

func (s *Segments) find(index uint64) *Segment {
	n := len(s.list)
	switch {
	case n > 0 && s.list[n-1].First <= index:
		n--
	case s.found < n && s.list[s.found].First <= index && index <= s.list[s.found].Last:
		n = s.found
	default:
		n = sort.Search(n, func(i int) bool { return s.list[i].First > index }) - 1
		s.found = max(n, 0)
	}
	if n < 0 || index > s.list[n].Last {
		return nil
	}
	return &s.list[n]
}

// Needs reports whether an entry may have live bytes.
func (s *Segments) Needs(index uint64) bool {
	g := s.find(index)
	return g != nil && g.Live() > 0
}

// Len returns the number of segments.
func (s *Segments) Len() int { return len(s.list) }

// Dead estimates how many bytes can be freed.
func (s *Segments) Dead() int64 { return s.Bytes - s.Needed }

// Snapshot returns a copy for a snapshot.
func (s *Segments) Snapshot() []Segment { return slices.Clone(s.list) }

// Free removes the segments that have no live bytes and end at or before upTo. It returns them, with adjacent ones merged.
func (s *Segments) Free(upTo uint64) []Segment {
	var dead []Segment
	s.list = slices.DeleteFunc(s.list, func(g Segment) bool {
		if g.Live() > 0 || g.Last > upTo {
			return false
		}
		s.Bytes -= g.Bytes
		if n := len(dead); n > 0 && dead[n-1].Last+1 == g.First {
			dead[n-1].Last = g.Last
		} else {
			dead = append(dead, g)
		}
		return true
	})
	return dead
}

// Sparse returns segments that end at or before upTo and are worth packing, in log order. It picks those with the largest share of garbage,
// until at most slack bytes of it would remain. The caller reports each one that it packs with Packed. They are closed, so that they keep
// their bounds until then: entries that are added meanwhile are not among their live spans, and no snapshot covers them.
func (s *Segments) Sparse(upTo uint64, slack int64) []Segment {
	excess := s.Dead() - slack
	if excess <= 0 {
		return nil
	}
	var list []Segment
	for _, g := range s.list {
		if g.Last <= upTo && g.WorthPacking() {
			list = append(list, g)
		}
	}
	slices.SortFunc(list, func(a, b Segment) int {
		return cmp.Or(cmp.Compare(float64(b.garbage())/float64(b.Bytes), float64(a.garbage())/float64(a.Bytes)), cmp.Compare(a.First, b.First))
	})
	n := 0
	for n < len(list) && excess > 0 {
		excess -= list[n].garbage()
		s.beginning(list[n].First).closed = true
		n++
	}
	list = list[:n]
	slices.SortFunc(list, func(a, b Segment) int { return cmp.Compare(a.First, b.First) })
	return list
}

// Measure raises the estimate for the segment that begins at first, if its live spans cover more, and returns the segment. It reorders the spans.
func (s *Segments) Measure(first uint64, spans []oplog.Span) Segment {
	g := s.beginning(first)
	if g.divided.bytes < g.whole.bytes {
		if size := covered(spans); size > g.divided.estimate() {
			g.divided.correct(size)
			s.estimate(g)
		}
	}
	return *g
}

// covered returns how many different bytes the spans have.
func covered(spans []oplog.Span) (bytes int64) {
	slices.SortFunc(spans, func(a, b oplog.Span) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Offset, b.Offset))
	})
	index, end := uint64(0), uint32(0)
	for _, span := range spans {
		if span.Index != index {
			index, end = span.Index, 0
		}
		from := max(end, span.Offset)
		end = max(from, span.Offset+span.Length)
		bytes += int64(end - from)
	}
	return bytes
}

// Packed records the remaining size on disk of the segment that begins at first.
func (s *Segments) Packed(first uint64, bytes int64) {
	g := s.beginning(first)
	s.Bytes += bytes - g.Bytes
	g.Bytes = bytes
	g.whole.correct(bytes)
	g.divided.correct(bytes)
	s.estimate(g)
}

// beginning returns the segment that begins at first.
func (s *Segments) beginning(first uint64) *Segment {
	g := s.find(first)
	if g == nil || g.First != first {
		bug("no segment begins at entry %d", first)
	}
	return g
}

// Leave records that the segment that begins at first cannot be packed. That holds until its live bytes change: the unreadable ones may
// have died.
func (s *Segments) Leave(first uint64) {
	if g := s.find(first); g != nil {
		g.unpackable = true
	}
}

// Join merges small neighbouring segments that end at or before upTo, so that stragglers do not make the list long. Newer segments are left alone.
func (s *Segments) Join(upTo uint64) {
	joined := s.list[:0]
	for _, g := range s.list {
		if n := len(joined); n > 0 && g.Last <= upTo && joined[n-1].Weight()+g.Weight() <= joinedShare*s.closeAt() {
			joined[n-1].join(&g)
			s.estimate(&joined[n-1])
			continue
		}
		joined = append(joined, g)
	}
	clear(s.list[len(joined):])
	s.list = joined
}
