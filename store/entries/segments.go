package entries

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// Segment is a range of consecutive entries that are freed together. Bytes is their size on disk.
type Segment struct {
	First, Last uint64
	Bytes       int64
	live        int64
	headers     float64 // bytes that its last packing kept beside each live byte; 0 after a start
	unpackable  bool    // see Leave
}

// Live returns how many of the segment's bytes are needed.
func (s *Segment) Live() int64 { return s.live }

// overhead estimates the bytes that are not live and that packing would keep. With small messages they can outweigh the live ones.
func (s *Segment) overhead() int64 { return int64(math.Round(s.headers * float64(s.live))) }

func (s *Segment) setOverhead(bytes int64) {
	s.headers = float64(max(bytes, 0)) / float64(max(s.live, 1))
}

// garbage estimates how many bytes packing would free. It is never negative, although a message is live once for each of its queues.
func (s *Segment) garbage() int64 { return max(s.Bytes-s.live-s.overhead(), 0) }

// join appends the next segment.
func (s *Segment) join(next *Segment) {
	overhead := s.overhead() + next.overhead()
	s.Last, s.Bytes, s.live, s.unpackable = next.Last, s.Bytes+next.Bytes, s.live+next.live, s.unpackable || next.unpackable
	s.setOverhead(overhead)
}

const (
	// segmentBytes is the size at which a segment is closed. Messages that are consumed immediately are freed in steps of this size, before
	// their memtable is flushed.
	segmentBytes = 512 << 10
	// joinedBytes is the size up to which surviving segments are merged.
	joinedBytes = 4 << 20
)

// Segments tracks the live bytes of each segment. owner: the machine's goroutine
type Segments struct {
	list  []Segment
	found int   // where find looks first: a backlog is counted and consumed in order
	Bytes int64 // of all
	Live  int64
}

// Restore loads the segments of a snapshot. The caller then reports their live bytes with Account.
func (s *Segments) Restore(list []Segment) {
	*s = Segments{list: slices.Clone(list)}
	for i := range s.list {
		s.Bytes += s.list[i].Bytes
	}
}

// Add appends a new entry with this many bytes of data.
func (s *Segments) Add(index uint64, data int) {
	bytes := int64(Footprint(data))
	s.Bytes += bytes
	if n := len(s.list); n > 0 {
		if last := &s.list[n-1]; last.Bytes < segmentBytes && last.Last+1 == index {
			last.Last, last.Bytes = index, last.Bytes+bytes
			return
		}
	}
	s.list = append(s.list, Segment{First: index, Last: index, Bytes: bytes})
}

// Account adds to the live bytes of an entry.
func (s *Segments) Account(index uint64, bytes int64) {
	g := s.find(index)
	if g == nil {
		bug("entry %d is in no segment, and %d bytes of it are said to be live", index, bytes)
	}
	g.live, g.unpackable = g.live+bytes, false
	s.Live += bytes
	if g.live < 0 {
		bug("entry %d: more bytes released than were live", index)
	}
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
	return g != nil && g.live > 0
}

// Len returns the number of segments.
func (s *Segments) Len() int { return len(s.list) }

// Dead returns the number of bytes that are not live.
func (s *Segments) Dead() int64 { return max(s.Bytes-s.Live, 0) }

// Garbage estimates how many of the dead bytes can be freed. It looks at every segment.
func (s *Segments) Garbage() int64 {
	garbage := s.Dead()
	for i := range s.list {
		garbage -= s.list[i].overhead()
	}
	return max(garbage, 0)
}

// Snapshot returns a copy for a snapshot.
func (s *Segments) Snapshot() []Segment { return slices.Clone(s.list) }

// Free removes the segments that have no live bytes and end at or before upTo. It returns them, with adjacent ones merged.
func (s *Segments) Free(upTo uint64) []Segment {
	var dead []Segment
	s.list = slices.DeleteFunc(s.list, func(g Segment) bool {
		if g.live > 0 || g.Last > upTo {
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
// until at most slack bytes of it would remain. The caller reports each one that it packs with Packed.
func (s *Segments) Sparse(upTo uint64, slack int64) []Segment {
	excess := s.Garbage() - slack
	if excess <= 0 {
		return nil
	}
	var list []Segment
	for _, g := range s.list {
		if g.Last <= upTo && g.live > 0 && !g.unpackable && g.garbage() > g.Bytes/packShare {
			list = append(list, g)
		}
	}
	slices.SortFunc(list, func(a, b Segment) int {
		return cmp.Or(cmp.Compare(float64(b.garbage())/float64(b.Bytes), float64(a.garbage())/float64(a.Bytes)), cmp.Compare(a.First, b.First))
	})
	n := 0
	for n < len(list) && excess > 0 {
		excess -= list[n].garbage()
		n++
	}
	list = list[:n]
	slices.SortFunc(list, func(a, b Segment) int { return cmp.Compare(a.First, b.First) })
	return list
}

// packShare: a segment of which less than 1/packShare is garbage is not worth copying.
const packShare = 8

// Packed records the remaining size on disk of the segment that begins at first.
func (s *Segments) Packed(first uint64, bytes int64) {
	g := s.find(first)
	if g == nil || g.First != first {
		bug("no segment begins at entry %d", first)
	}
	s.Bytes += bytes - g.Bytes
	g.Bytes = bytes
	g.setOverhead(bytes - g.live)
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
		if n := len(joined); n > 0 && g.Last <= upTo && joined[n-1].Bytes+g.Bytes <= joinedBytes {
			joined[n-1].join(&g)
			continue
		}
		joined = append(joined, g)
	}
	clear(s.list[len(joined):])
	s.list = joined
}
