package runs

import (
	"slices"
	"sort"
)

// Returns is the requeued messages, in redelivery order. Like a lane it is consumed at the front; unlike a lane it allows insertion anywhere.
type Returns struct {
	runs  []Run
	at    int // runs[:at] is free
	Count int64
	Bytes int64
}

// Front is the next run, nil if there is none.
func (t *Returns) Front() *Run {
	if t.at == len(t.runs) {
		return nil
	}
	return &t.runs[t.at]
}

// Take removes the first n messages, which all belong to the front run.
func (t *Returns) Take(n uint32) Run {
	r := &t.runs[t.at]
	front := r.Take(n)
	t.Count -= int64(n)
	t.Bytes -= front.Bytes()
	if r.Count == 0 {
		t.at++
		if t.at == len(t.runs) {
			t.runs, t.at = emptied(t.runs), 0
		}
	}
	return front
}

// Append puts r at the end: quorum queues redeliver in the order of return.
func (t *Returns) Append(r Run) {
	t.Count += int64(r.Count)
	t.Bytes += r.Bytes()
	if n := len(t.runs); n > t.at && t.runs[n-1].join(&r) {
		return
	}
	t.reclaim()
	t.runs = append(t.runs, r)
}

// reclaim reuses the consumed front, instead of growing, once that is most of the slice.
func (t *Returns) reclaim() {
	if len(t.runs) == cap(t.runs) && t.at > 3*(len(t.runs)-t.at) {
		t.runs, t.at = append(t.runs[:0], t.runs[t.at:]...), 0
	}
}

// Insert inserts r by descending priority, then in log order: classic queues redeliver in the original order.
func (t *Returns) Insert(r Run) {
	t.Count += int64(r.Count)
	t.Bytes += r.Bytes()
	live := t.runs[t.at:]
	i := sort.Search(len(live), func(i int) bool {
		if live[i].Priority != r.Priority {
			return live[i].Priority < r.Priority
		}
		return r.Before(&live[i])
	})
	if i > 0 && live[i-1].join(&r) {
		if i < len(live) && live[i-1].join(&live[i]) {
			t.runs = slices.Delete(t.runs, t.at+i, t.at+i+1)
		}
		return
	}
	if i < len(live) && r.join(&live[i]) {
		live[i] = r
		return
	}
	t.place(i, r)
}

// place inserts r at position i after t.at, moving the shorter side.
func (t *Returns) place(i int, r Run) {
	live := len(t.runs) - t.at
	if i < live-i {
		if t.at == 0 {
			grown := make([]Run, 2*live+16)
			t.at = len(grown) - live
			copy(grown[t.at:], t.runs)
			t.runs = grown
		}
		t.at--
		copy(t.runs[t.at:], t.runs[t.at+1:t.at+1+i])
		t.runs[t.at+i] = r
		return
	}
	t.reclaim()
	t.runs = slices.Insert(t.runs, t.at+i, r)
}

// Each visits every run in order.
func (t *Returns) Each(visit func(*Run)) {
	for i := t.at; i < len(t.runs); i++ {
		visit(&t.runs[i])
	}
}
