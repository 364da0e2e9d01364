// Package runs owns the in-memory layout of a queue's messages: runs, which point into the log. It holds no bodies, knows no consumers or
// commands, and like package queue has no clock, lock or randomness.
//
//  1. The machine makes a Run of messages that were published together, and pushes it into Lanes or a Stream.
//  2. Runs beyond the front are packed into blocks, at a few bytes per run.
//  3. Lanes.Take removes messages from the front. Unacked and dead ones wait in a Ledger, requeued ones in Returns, delayed ones in a Wheel.
//  4. Code writes each of these to a snapshot, and reads it back.
package runs

import (
	"math/bits"

	"github.com/warrenmq/warren/store/oplog"
)

// Run is messages that are adjacent in one entry and alike in every attribute that the machine uses.
type Run struct {
	Index      uint64 // of the entry
	Offset     uint32 // of the first record in the entry
	Stride     uint32 // from one record to the next
	Count      uint32
	Size       uint32 // bytes each counts for in length limits and statistics
	Expires    int64  // the machine's time in milliseconds; 0: never
	Due        int64  // time until which it is delayed; 0: not delayed
	Deliveries uint32 // failed deliveries
	Acquired   uint32 // times handed to a consumer and returned
	Priority   uint8
	Flags      uint8
}

// Flags of a run.
const (
	Redelivered = 1 << iota // the next delivery is marked redelivered
	Persistent              // delivery-mode 2
	Dedup                   // holds deduplication keys
)

// The upper four bits of the flags hold the binary logarithm, rounded down, of the number of queues that the messages were published to.
const (
	sharingShift = 4
	sharingMost  = 15
)

// shareLeast is about what a message takes in memory and in a snapshot for each of its queues. Its share is never less, so a log does not
// look at millions of runs to free less than they take themselves.
const shareLeast = 8

// RecordGap is the size of the length prefix between two records.
const RecordGap = 4

// Before orders runs by the place of their messages in the log.
func (r *Run) Before(o *Run) bool {
	return r.Index < o.Index || r.Index == o.Index && r.Offset < o.Offset
}

// alike reports whether two runs are equal except for their place and count.
func (r *Run) alike(o *Run) bool {
	return r.Stride == o.Stride && r.Size == o.Size && r.Expires == o.Expires && r.Due == o.Due && r.Deliveries == o.Deliveries &&
		r.Acquired == o.Acquired && r.Priority == o.Priority && r.Flags == o.Flags
}

// join appends next to r if it is alike and starts where r ends.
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

// Select visits the messages of r whose bits are set in mask, as few runs as possible. They are values so that settling does not allocate.
func (r *Run) Select(mask uint64, visit func(Run)) {
	for skip := uint32(0); mask != 0; {
		zeros := uint32(bits.TrailingZeros64(mask))
		mask >>= zeros
		n := uint32(bits.TrailingZeros64(^mask))
		visit(r.Part(skip+zeros, n))
		mask >>= n
		skip += zeros + n
	}
}

// Bytes is what the messages of r count for in limits.
func (r *Run) Bytes() int64 { return int64(r.Size) * int64(r.Count) }

// Live is how many bytes of its entry r keeps live.
func (r *Run) Live() int64 { return int64(r.Stride) * int64(r.Count) }

// ShareAmong records that so many queues get the messages, and keep the same bytes live.
func (r *Run) ShareAmong(queues int) {
	if queues > 1 {
		r.Flags |= uint8(min(bits.Len(uint(queues))-1, sharingMost)) << sharingShift
	}
}

// Discount is the part of Live that is left to the other queues of its messages. While all of them have a message, their shares add up to
// between once and twice its bytes, unless shareLeast applies.
func (r *Run) Discount() int64 {
	share := min(max(r.Stride>>(r.Flags>>sharingShift), shareLeast), r.Stride)
	return int64(r.Stride-share) * int64(r.Count)
}

// Span returns the range of r's records, each with its length prefix. The spans of adjacent runs therefore touch, and runs that are merged
// later can be read as one.
func (r *Run) Span() oplog.Span {
	return oplog.Span{Index: r.Index, Offset: r.Offset - RecordGap, Length: r.Stride * r.Count}
}
