package runs

import (
	"math"
	"sort"
)

// Stream is the log of a stream queue: messages that can be read repeatedly, and are dropped only by age or size. Like a lane it consists
// of packed runs, here in segments that are dropped as a whole; unlike a lane it can be read at any offset.
//
// In a stream's runs, Expires is the time at which the message arrived, and Deliveries is the hash of its filter value. A reader's
// unacked runs keep their bytes live even after retention has dropped them; in those runs Due is the offset of the first message plus one.
// Before format.V3 they kept nothing live, and Due was 0.
type Stream struct {
	segments []*segment
	Next     uint64 // offset of the next message
	Bytes    int64
	decoded  *decodedBlock // cache of the block read last; nil: none
}

// decodedBlock is a block of a segment, unpacked.
type decodedBlock struct {
	segment *segment
	block   int
	runs    []Run
}

// segment is a stretch of a stream.
type segment struct {
	first  uint64 // offset
	count  uint64
	bytes  int64
	newest int64 // time of its last message
	blocks []streamBlock
	tail   []Run
	tailAt uint64 // offset of the first message in tail
}

// streamBlock is packed runs with the offset and time of the first message in them.
type streamBlock struct {
	block
	offset uint64
	time   int64
}

// segmentDefault is the segment size for a stream that does not set one.
const segmentDefault = 500_000_000

// Push appends r. A segment is full at segmentBytes; 0 or less is the default.
func (t *Stream) Push(r Run, segmentBytes int64) {
	if segmentBytes <= 0 {
		segmentBytes = segmentDefault
	}
	for r.Count > 0 { // a segment ends with the message that fills it
		n := len(t.segments)
		if n == 0 || t.segments[n-1].bytes >= segmentBytes {
			t.segments = append(t.segments, &segment{first: t.Next, tailAt: t.Next})
			n++
		}
		g := t.segments[n-1]
		each := max(int64(r.Size), 1)
		part := r.Take(uint32(min(int64(r.Count), (segmentBytes-g.bytes+each-1)/each)))
		g.push(part)
		t.Next += uint64(part.Count)
		t.Bytes += part.Bytes()
	}
}

func (g *segment) push(r Run) {
	if n := len(g.tail); n == 0 || !g.tail[n-1].join(&r) {
		if n == laneTail {
			g.blocks = append(g.blocks, streamBlock{block: pack(g.tail), offset: g.tailAt, time: g.tail[0].Expires})
			g.tail, g.tailAt = g.tail[:0], g.first+g.count
		}
		g.tail = append(g.tail, r)
	}
	g.count += uint64(r.Count)
	g.bytes += r.Bytes()
	g.newest = r.Expires
}

// First is the offset of the oldest message, or of the next if there is none.
func (t *Stream) First() uint64 {
	if len(t.segments) == 0 {
		return t.Next
	}
	return t.segments[0].first
}

// Count is how many messages there are.
func (t *Stream) Count() int64 { return int64(t.Next - t.First()) }

// At returns the run that holds an offset, cut so that it starts there; ok is false if the offset is outside the stream.
func (t *Stream) At(offset uint64) (r Run, ok bool) {
	if offset < t.First() || offset >= t.Next {
		return Run{}, false
	}
	g := t.segments[sort.Search(len(t.segments), func(i int) bool { return t.segments[i].first > offset })-1]
	runs, begin := t.runs(g, offset)
	for i := range runs {
		if end := begin + uint64(runs[i].Count); offset < end {
			r = runs[i]
			r.Take(uint32(offset - begin))
			return r, true
		}
		begin += uint64(runs[i].Count)
	}
	return Run{}, false
}

// runs returns the runs of the block that holds an offset, and the offset of the first.
func (t *Stream) runs(g *segment, offset uint64) (runs []Run, begin uint64) {
	if offset >= g.tailAt {
		return g.tail, g.tailAt
	}
	i := sort.Search(len(g.blocks), func(i int) bool { return g.blocks[i].offset > offset }) - 1
	if t.decoded == nil {
		t.decoded = &decodedBlock{}
	}
	if t.decoded.segment != g || t.decoded.block != i {
		t.decoded.runs = unpack(g.blocks[i].block, t.decoded.runs[:0])
		t.decoded.segment, t.decoded.block = g, i
	}
	return t.decoded.runs, g.blocks[i].offset
}

// Since returns the offset of the first message that came at or after a time.
func (t *Stream) Since(time int64) uint64 {
	i := sort.Search(len(t.segments), func(i int) bool { return t.segments[i].newest >= time })
	if i == len(t.segments) {
		return t.Next
	}
	g := t.segments[i]
	offset := g.first
	if b := sort.Search(len(g.blocks), func(i int) bool { return g.blocks[i].time >= time }); b > 0 {
		offset = g.blocks[b-1].offset
	}
	for {
		r, ok := t.At(offset)
		if !ok || r.Expires >= time {
			return offset
		}
		offset += uint64(r.Count)
	}
}

// LastEntry returns the offset of the first message that arrived in the same entry as the last one.
func (t *Stream) LastEntry() uint64 {
	last, ok := t.At(t.Next - 1)
	if !ok {
		return t.Next
	}
	offset := t.Next - 1
	for offset > t.First() {
		r, _ := t.At(offset - 1)
		if r.Index != last.Index {
			break
		}
		offset--
	}
	return offset
}

// OpenBytes is the size of the last segment, which takes new messages.
func (t *Stream) OpenBytes() int64 {
	if len(t.segments) == 0 {
		return 0
	}
	return t.segments[len(t.segments)-1].bytes
}

// Trim drops the oldest segments that exceed the size or age limit, but never the last segment; -1 is no limit.
func (t *Stream) Trim(maxBytes, maxAge, now int64, visit func(*Run)) {
	for len(t.segments) > 1 {
		g := t.segments[0]
		if (maxBytes == -1 || t.Bytes <= maxBytes) && (maxAge == -1 || g.newest > now-maxAge) {
			return
		}
		g.within(0, math.MaxUint64, visit)
		t.Bytes -= g.bytes
		t.segments[0] = nil
		t.segments = t.segments[1:]
		t.decoded = nil
	}
}

// Within visits the runs in the entries from <= index < to.
func (t *Stream) Within(from, to uint64, visit func(*Run)) {
	for _, g := range t.segments {
		g.within(from, to, visit)
	}
}

func (g *segment) within(from, to uint64, visit func(*Run)) {
	for i := range g.blocks {
		g.blocks[i].within(from, to, visit)
	}
	visitWithin(g.tail, from, to, visit)
}

func visitWithin(runs []Run, from, to uint64, visit func(*Run)) {
	for i := range runs {
		if runs[i].Index >= from && runs[i].Index < to {
			visit(&runs[i])
		}
	}
}

// OffsetOf finds the offset of the first message of a run by its place in the log. If retention has dropped it, the result is First.
func (t *Stream) OffsetOf(r *Run) uint64 {
	i := sort.Search(len(t.segments), func(i int) bool { return r.Before(t.segments[i].firstRun()) }) - 1
	if i < 0 {
		return t.First()
	}
	g := t.segments[i]
	offset := g.tailAt
	if r.Before(&g.tail[0]) { // by place, since one entry may fill many blocks
		offset = g.blocks[sort.Search(len(g.blocks), func(i int) bool { return r.Before(g.blocks[i].firstRun()) })-1].offset
	}
	runs, _ := t.runs(g, offset)
	for ; len(runs) > 1 && !r.Before(&runs[1]); runs = runs[1:] {
		offset += uint64(runs[0].Count)
	}
	return offset + uint64((r.Offset-runs[0].Offset)/r.Stride)
}

// firstRun is the oldest run of a segment.
func (g *segment) firstRun() *Run {
	if len(g.blocks) > 0 {
		return g.blocks[0].firstRun()
	}
	return &g.tail[0]
}

func (b *streamBlock) firstRun() *Run {
	u, first := unpacker{data: b.data}, &Run{}
	u.next(first)
	return first
}

// Look visits the runs in the entries from index on, and possibly some earlier ones, each with the offset of its first message, until visit returns false.
func (t *Stream) Look(index uint64, visit func(r *Run, offset uint64) bool) {
	add := func(runs []Run, offset uint64) bool {
		return eachUntil(runs, func(r *Run) bool {
			first := offset
			offset += uint64(r.Count)
			return visit(r, first)
		})
	}
	var runs []Run
	for _, g := range t.segments {
		for i := range g.blocks {
			if b := &g.blocks[i]; b.last >= index {
				if runs = unpack(b.block, runs[:0]); !add(runs, b.offset) {
					return
				}
			}
		}
		if !add(g.tail, g.tailAt) {
			return
		}
	}
}

// Segments is how many segments there are.
func (t *Stream) Segments() int { return len(t.segments) }

// Oldest is the oldest run of a stream that has a segment.
func (t *Stream) Oldest() *Run { return t.segments[0].firstRun() }

// FirstSegmentEnd is the time of the last message in the oldest segment, from which that segment's age counts.
func (t *Stream) FirstSegmentEnd() int64 { return t.segments[0].newest }
