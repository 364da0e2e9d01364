package runs

import "math/bits"

// Lanes is a queue's messages that were never delivered: a lane for each priority, made when it is first needed.
type Lanes struct {
	List   []*Lane   // by priority; nil: never needed
	filled [4]uint64 // bit p: the lane of priority p holds something
}

// NewLanes makes empty lanes for the given number of priorities.
func NewLanes(priorities int) Lanes { return Lanes{List: make([]*Lane, priorities)} }

// Lane returns the lane of a priority.
func (l *Lanes) Lane(priority int) *Lane {
	if l.List[priority] == nil {
		l.List[priority] = &Lane{}
	}
	return l.List[priority]
}

// Push appends r to the lane of its priority. If tight, it packs sooner: that costs bursts some time, and saves up to 14 KiB.
func (l *Lanes) Push(r Run, tight bool) {
	p := r.Priority
	if lane := l.Lane(int(p)); tight {
		lane.pushTight(r)
	} else {
		lane.push(r)
	}
	l.filled[p>>6] |= 1 << (p & 63)
}

// Take removes the n oldest messages of a priority, which all belong to its front run.
func (l *Lanes) Take(priority int, n uint32) Run {
	lane := l.List[priority]
	r := lane.take(n)
	if lane.Count == 0 {
		l.filled[priority>>6] &^= 1 << (priority & 63)
	}
	return r
}

// Below returns the highest priority under the given one that has messages, -1 if there is none.
func (l *Lanes) Below(priority int) int {
	word := (priority - 1) >> 6
	mask := ^uint64(0) >> (63 - uint(priority-1)&63)
	for ; word >= 0; word-- {
		if here := l.filled[word] & mask; here != 0 {
			return word<<6 + 63 - bits.LeadingZeros64(here)
		}
		mask = ^uint64(0)
	}
	return -1
}

// Top returns the highest priority that has messages, -1 if none has.
func (l *Lanes) Top() int { return l.Below(len(l.List)) }

// Within visits the runs in the entries from <= index < to.
func (l *Lanes) Within(from, to uint64, visit func(*Run)) {
	for p := l.Top(); p >= 0; p = l.Below(p) {
		l.List[p].within(from, to, visit)
	}
}
