package runs

import (
	"math"
	"slices"
	"sort"
)

// Lane is a FIFO of runs that were never delivered: a decoded head, blocks of packed runs, a decoded tail.
//
// Only the head is looked at. A run that does not fit the head goes to the tail, and a full tail becomes a block; so a
// backlog of any length costs a few bytes a run.
type Lane struct {
	head   []Run
	at     int // head[:at] has been consumed
	blocks []block
	tail   []Run

	Count int64 // messages
	Bytes int64
}

// block is packed runs.
type block struct {
	data        []byte
	runs        int
	first, last uint64 // lowest and highest entry index
}

// The bytes of snapshots depend on all of these, so other values need a new format.
const (
	laneHead = 128 // runs kept decoded at the front
	laneTail = 128 // runs that make a block
	runsKept = 32  // the capacity, in runs, that an empty lane keeps
	// shortBlocks is how many blocks of a tight lane have only runsKept runs. Beyond these, full blocks save more than their tail costs.
	shortBlocks = 128
)

// push appends r, and merges it into the last run if it continues that run.
func (l *Lane) push(r Run) { l.pushWithin(r, laneHead, laneTail) }

// pushTight is push that keeps few runs decoded.
func (l *Lane) pushTight(r Run) {
	if len(l.blocks) >= shortBlocks {
		l.push(r)
		return
	}
	l.pushWithin(r, runsKept, runsKept)
}

// pushWithin is push with these limits for the runs in head and tail.
func (l *Lane) pushWithin(r Run, head, tail int) {
	l.Count += int64(r.Count)
	l.Bytes += r.Bytes()
	if len(l.blocks) == 0 && len(l.tail) == 0 {
		l.pushHead(r, head)
		return
	}
	if n := len(l.tail); n > 0 && l.tail[n-1].join(&r) {
		return
	}
	if len(l.tail) >= tail {
		l.blocks = append(l.blocks, pack(l.tail))
		l.tail = l.tail[:0]
	}
	l.tail = extended(l.tail, r)
}

func (l *Lane) pushHead(r Run, most int) {
	if n := len(l.head); n > l.at && l.head[n-1].join(&r) {
		return
	}
	if len(l.head) == cap(l.head) && (l.at > len(l.head)/2 || len(l.head) == runsKept && most == runsKept) {
		l.head = append(l.head[:0], l.head[l.at:]...)
		l.at = 0
	}
	if len(l.head)-l.at >= most {
		l.tail = extended(l.tail, r)
		return
	}
	l.head = extended(l.head, r)
}

// extended is append with few growth steps: one run, a few, runsKept, then what a full lane needs.
func extended(runs []Run, r Run) []Run {
	switch n := len(runs); {
	case n < cap(runs):
	case n == 0: // many queues never hold more
	case n < runsKept/4:
		runs = slices.Grow(runs, runsKept/4-n)
	case n < runsKept:
		runs = append(make([]Run, 0, runsKept), runs...) // slices.Grow may exceed runsKept
	default:
		runs = slices.Grow(runs, laneHead)
	}
	return append(runs, r)
}

// Front is the oldest run, nil if there is none. It is valid until the next push or drop.
func (l *Lane) Front() *Run {
	if l.at == len(l.head) && !l.refill() {
		return nil
	}
	return &l.head[l.at]
}

// take removes the n oldest messages, which all belong to the front run.
func (l *Lane) take(n uint32) Run {
	r := &l.head[l.at]
	front := r.Take(n)
	l.Count -= int64(n)
	l.Bytes -= front.Bytes()
	if r.Count > 0 {
		return front
	}
	l.at++
	if l.Count == 0 {
		l.head, l.tail, l.at = emptied(l.head), emptied(l.tail), 0
	}
	return front
}

// emptied returns an empty slice that reuses the old one's memory unless that is large, since many queues have had a backlog once.
func emptied(runs []Run) []Run {
	if cap(runs) > runsKept {
		return nil
	}
	return runs[:0]
}

func (l *Lane) refill() bool {
	l.head, l.at = l.head[:0], 0
	switch {
	case len(l.blocks) > 0:
		l.head = unpack(l.blocks[0], l.head)
		l.blocks[0] = block{}
		l.blocks = l.blocks[1:]
		if len(l.blocks) == 0 {
			l.blocks = nil
		}
	case len(l.tail) > 0:
		l.head, l.tail = l.tail, l.head
	default:
		return false
	}
	return true
}

// Each visits every run, oldest first.
func (l *Lane) Each(visit func(*Run)) { l.within(0, math.MaxUint64, visit) }

// within visits the runs in the entries from <= index < to.
func (l *Lane) within(from, to uint64, visit func(*Run)) {
	visitWithin(l.head[l.at:], from, to, visit)
	for i := range l.blocks {
		l.blocks[i].within(from, to, visit)
	}
	visitWithin(l.tail, from, to, visit)
}

// Look visits the runs in the entries from index on, until visit returns false. A lane's runs are in log order.
func (l *Lane) Look(index uint64, visit func(*Run) bool) {
	if !eachUntil(l.head[l.at:], visit) {
		return
	}
	first := sort.Search(len(l.blocks), func(i int) bool { return l.blocks[i].last >= index })
	var runs []Run
	for i := first; i < len(l.blocks); i++ {
		if runs = unpack(l.blocks[i], runs[:0]); !eachUntil(runs, visit) {
			return
		}
	}
	eachUntil(l.tail, visit)
}

func eachUntil(runs []Run, visit func(*Run) bool) bool {
	for i := range runs {
		if !visit(&runs[i]) {
			return false
		}
	}
	return true
}
