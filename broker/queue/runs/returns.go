package runs

import (
	"slices"
	"sort"
)

// Returns is the requeued messages, in redelivery order. Like a lane it is consumed at the front; unlike a lane it allows insertion anywhere.
// It is a gap buffer: runs[at:], then rest backwards. The gap stays at the last insertion, since the next one is usually close to it.
type Returns struct {
	runs  []Run
	at    int // runs[:at] is free
	rest  []Run
	Count int64
	Bytes int64
}

// gap returns how many runs are before the gap.
func (t *Returns) gap() int { return len(t.runs) - t.at }

func (t *Returns) len() int { return t.gap() + len(t.rest) }

// run returns run i, or nil if there is none.
func (t *Returns) run(i int) *Run {
	switch {
	case i < 0 || i >= t.len():
		return nil
	case i < t.gap():
		return &t.runs[t.at+i]
	}
	return &t.rest[t.len()-1-i]
}

// moveGap moves the gap to just before run i.
func (t *Returns) moveGap(i int) {
	for t.gap() > i {
		last := len(t.runs) - 1
		t.runs, t.rest = t.runs[:last], append(t.rest, t.runs[last])
	}
	for t.gap() < i {
		t.push(t.pop())
	}
}

// push adds a run before the gap. It reuses the consumed front, instead of growing, once that is most of the slice.
func (t *Returns) push(r Run) {
	if len(t.runs) == cap(t.runs) && t.at > t.gap() {
		t.runs, t.at = append(t.runs[:0], t.runs[t.at:]...), 0
	}
	t.runs = append(t.runs, r)
}

// pop removes the run after the gap.
func (t *Returns) pop() Run {
	last := len(t.rest) - 1
	r := t.rest[last]
	if t.rest = t.rest[:last]; last == 0 {
		t.rest = emptied(t.rest)
	}
	return r
}

// Front is the next run, nil if there is none.
func (t *Returns) Front() *Run { return t.run(0) }

// Take removes the first n messages, which all belong to the front run.
func (t *Returns) Take(n uint32) Run {
	r := t.Front()
	front := r.Take(n)
	t.Count -= int64(n)
	t.Bytes -= front.Bytes()
	if r.Count > 0 {
		return front
	}
	if t.gap() > 0 {
		t.at++
	} else {
		t.pop()
	}
	if t.gap() == 0 {
		t.runs, t.at = emptied(t.runs), 0
	}
	return front
}

// Append puts r at the end: quorum queues redeliver in the order of return.
func (t *Returns) Append(r Run) { t.place(t.len(), r) }

// Insert inserts r by descending priority, then in log order: classic queues redeliver in the original order.
func (t *Returns) Insert(r Run) {
	t.place(sort.Search(t.len(), func(i int) bool {
		have := t.run(i)
		if have.Priority != r.Priority {
			return have.Priority < r.Priority
		}
		return r.Before(have)
	}), r)
}

// place inserts r at position i, and joins it with its neighbours where it can.
func (t *Returns) place(i int, r Run) {
	t.Count += int64(r.Count)
	t.Bytes += r.Bytes()
	t.moveGap(i)
	if before := t.run(i - 1); before == nil || !before.join(&r) {
		t.push(r)
		i++
	}
	if after := t.run(i); after != nil && t.run(i-1).join(after) {
		t.pop()
	}
}

// Each visits every run in order.
func (t *Returns) Each(visit func(*Run)) {
	for i := t.at; i < len(t.runs); i++ {
		visit(&t.runs[i])
	}
	for i := range slices.Backward(t.rest) {
		visit(&t.rest[i])
	}
}
