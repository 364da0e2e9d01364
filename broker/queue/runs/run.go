// Package runs owns how the messages of a queue lie in memory: as runs, which say where in the log they are. It holds no body, knows
// no consumer or command, and like package queue has no clock, lock or chance.
//
//  1. The machine makes a Run of messages that were published together, and pushes it into Lanes, or into a Stream.
//  2. Behind the front, runs are packed into blocks of a few bytes a run.
//  3. Lanes.Take cuts messages off the front. What comes back waits in Returns, what is held back in a Wheel.
//  4. Code writes each of these into a snapshot, and reads it from there.
package runs

import "github.com/warrenmq/warren/store/oplog"

// Run is messages that lie one after another in one entry and are alike in everything the machine asks about.
type Run struct {
	Index      uint64 // of the entry
	Offset     uint32 // of the first record in the entry
	Stride     uint32 // from one record to the next
	Count      uint32
	Size       uint32 // bytes each counts for in length limits and statistics
	Expires    int64  // log time in milliseconds; 0: never
	Due        int64  // log time until which it is held back; 0: it is not
	Deliveries uint32 // failed deliveries
	Acquired   uint32 // times handed to a consumer and returned
	Priority   uint8
	Flags      uint8
}

// Flags of a run.
const (
	Redelivered = 1 << iota // the next delivery says redelivered
	Persistent              // delivery-mode 2
	Dedup                   // holds deduplication keys
)

// RecordGap is what stands between two records: the length of the next one.
const RecordGap = 4

// Before orders runs by the place of their messages in the log.
func (r *Run) Before(o *Run) bool {
	return r.Index < o.Index || r.Index == o.Index && r.Offset < o.Offset
}

// alike reports whether both are the same but for their place and count.
func (r *Run) alike(o *Run) bool {
	return r.Stride == o.Stride && r.Size == o.Size && r.Expires == o.Expires && r.Due == o.Due && r.Deliveries == o.Deliveries &&
		r.Acquired == o.Acquired && r.Priority == o.Priority && r.Flags == o.Flags
}

// join adds next to r if it goes on where r ends.
func (r *Run) join(next *Run) bool {
	if r.Index != next.Index || r.Offset+r.Stride*r.Count != next.Offset || !r.alike(next) {
		return false
	}
	r.Count += next.Count
	return true
}

// Take cuts the first n messages off r.
func (r *Run) Take(n uint32) Run {
	front := *r
	front.Count = n
	r.Offset += n * r.Stride
	r.Count -= n
	return front
}

// Part is the n messages of r that come after the first skip.
func (r *Run) Part(skip, n uint32) Run {
	p := *r
	p.Offset += skip * r.Stride
	p.Count = n
	return p
}

// Bytes is what the messages of r count for in limits.
func (r *Run) Bytes() int64 { return int64(r.Size) * int64(r.Count) }

// Live is how many bytes of its entry r keeps alive.
func (r *Run) Live() int64 { return int64(r.Stride) * int64(r.Count) }

// Span is where the records of r lie, each with the gap before it: so the spans of neighbours touch, and runs that become
// one later can be read as one.
func (r *Run) Span() oplog.Span {
	return oplog.Span{Index: r.Index, Offset: r.Offset - RecordGap, Length: r.Stride * r.Count}
}
