package raftlog

import (
	"math"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// density decides whether a delivery reads only its own bytes or its whole entry. A backlog that leaves in the order of its arrival needs all
// of an entry. Priorities, delays, or one of many queues that were filled together need little of each. An entry is therefore read in parts
// until these lie close together.
type density struct {
	slots [densitySlots]partReads // each belongs to the entry that used it last
	dense bool                    // the last read was
}

// partReads is the recent reads of one entry.
type partReads struct {
	index    uint64
	from, to uint32 // they lie within these bytes
	count    int
	cost     int64 // their bytes, and entries.ReadCost for each
}

const (
	densitySlots = 256
	// denseReads is the fewest reads that count as close together. Two often are by chance.
	denseReads = 3
	// denseFactor: they are if they cost this many times the bytes that they lie within.
	denseFactor = 2
	// firstWithin: the first message of an entry begins before this offset. Behind a dense read it is taken for one too.
	firstWithin = 256
)

// plan records a span that is not in memory, and returns what to read: the span, or its whole entry.
func (d *density) plan(s oplog.Span) oplog.Span {
	r := &d.slots[s.Index%densitySlots]
	if r.index != s.Index {
		*r = partReads{index: s.Index, from: s.Offset}
	}
	r.from, r.to = min(r.from, s.Offset), max(r.to, s.Offset+s.Length)
	r.count, r.cost = r.count+1, r.cost+int64(s.Length)+entries.ReadCost
	d.dense = d.dense && s.Offset < firstWithin || r.count >= denseReads && r.cost >= denseFactor*int64(r.to-r.from)
	if d.dense {
		*r, s.Offset, s.Length = partReads{}, 0, math.MaxUint32
	}
	return s
}
