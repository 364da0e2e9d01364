package entries

import "math"

// Segment is a range of consecutive entries that are freed together. Bytes is their size on disk.
//
// A message is live once for each of its queues, so the bytes that a segment needs are estimated from two counts, and the lower one holds.
// The whole count is right for a message that only one queue still has. The divided count is about right for one that all its queues have.
// Where it is too low, the segment seems sparse, and is measured before it is packed.
type Segment struct {
	First, Last    uint64
	Bytes          int64
	whole, divided count
	needed         int64 // see Needed; Segments.estimate keeps it current
	unpackable     bool  // see Segments.Leave
	closed         bool  // it takes no further entries: see Segments.Sparse
}

// count is a sum of live bytes, and what a look at the segment has found beside them.
type count struct {
	bytes  int64
	beside float64 // for each of the bytes; 0 after a start. With small messages, headers can outweigh the live bytes
}

func (c *count) estimate() int64 { return c.bytes + int64(math.Round(c.beside*float64(c.bytes))) }

// correct makes the estimate for the present bytes equal size, unless they are more.
func (c *count) correct(size int64) {
	c.beside = float64(max(size-c.bytes, 0)) / float64(max(c.bytes, 1))
}

func (c *count) add(other count) {
	size := c.estimate() + other.estimate()
	c.bytes += other.bytes
	c.correct(size)
}

// Live returns the segment's live bytes, counted once for each of their queues.
func (s *Segment) Live() int64 { return s.whole.bytes }

// Needed estimates how many bytes packing would keep.
func (s *Segment) Needed() int64 { return s.needed }

// Weight is the segment's size, or more if so many queues share its messages that a walk over them costs more than reading it.
func (s *Segment) Weight() int64 { return max(s.Bytes, s.divided.bytes) }

// packShare: a segment of which less than 1/packShare is garbage is not worth copying.
const packShare = 8

// WorthPacking reports whether the segment has live bytes, and enough garbage.
func (s *Segment) WorthPacking() bool {
	return s.Live() > 0 && !s.unpackable && s.garbage() > s.Bytes/packShare
}

// garbage estimates how many bytes packing would free.
func (s *Segment) garbage() int64 { return s.Bytes - s.needed }

// join appends the next segment.
func (s *Segment) join(next *Segment) {
	s.Last, s.Bytes, s.needed, s.unpackable = next.Last, s.Bytes+next.Bytes, s.needed+next.needed, s.unpackable || next.unpackable
	s.whole.add(next.whole)
	s.divided.add(next.divided)
}
