package runs

import (
	"slices"
	"sort"
)

// Returns is the requeued messages, in redelivery order. Like a lane it is consumed at the front; unlike a lane it allows insertion anywhere.
// A queue uses either Append or Insert.
type Returns struct {
	pages [][]Run // a page is empty only if it is the only one. Members may divide the same runs differently
	Count int64
	Bytes int64
}

// pageRuns is the length at which a page is split, and so the most runs that a change moves.
const pageRuns = 128

// Front is the next run, nil if there is none.
func (t *Returns) Front() *Run {
	if t.Count == 0 {
		return nil
	}
	return &t.pages[0][0]
}

// Take removes the first n messages, which all belong to the front run.
func (t *Returns) Take(n uint32) Run {
	r := t.Front()
	front := r.Take(n)
	t.Count -= int64(n)
	t.Bytes -= front.Bytes()
	if r.Count == 0 {
		t.remove(0, 0)
	}
	return front
}

// Append puts r at the end: quorum queues redeliver in the order of return.
func (t *Returns) Append(r Run) { t.join(t.putLast(r)) }

// Insert inserts r by descending priority, then in log order: classic queues redeliver in the original order.
func (t *Returns) Insert(r Run) {
	if t.Count == 0 {
		t.putLast(r)
		return
	}
	follows := func(o *Run) bool { return o.Priority < r.Priority || o.Priority == r.Priority && r.Before(o) }
	p := sort.Search(len(t.pages)-1, func(p int) bool { return follows(&t.pages[p+1][0]) })
	i := sort.Search(len(t.pages[p]), func(i int) bool { return follows(&t.pages[p][i]) })
	t.join(t.put(p, i, r))
}

// putLast is put at the end.
func (t *Returns) putLast(r Run) (page, at int) {
	if len(t.pages) == 0 {
		t.pages = [][]Run{nil}
	}
	last := len(t.pages) - 1
	return t.put(last, len(t.pages[last]), r)
}

// put inserts r at position i of page p, and returns where it is after a split. It stays on the page of the run before it.
func (t *Returns) put(p, i int, r Run) (page, at int) {
	if full := t.pages[p]; len(full) >= pageRuns {
		half := len(full) / 2
		t.pages = slices.Insert(t.pages, p, slices.Clone(full[:half]))
		if t.pages[p+1] = slices.Delete(full, 0, half); i > half {
			p, i = p+1, i-half
		}
	}
	t.pages[p] = slices.Insert(t.pages[p], i, r)
	t.Count += int64(r.Count)
	t.Bytes += r.Bytes()
	return p, i
}

// join joins a run that was just put with its neighbours, where it can.
func (t *Returns) join(p, i int) {
	nextPage, next := p, i+1
	if next == len(t.pages[p]) {
		nextPage, next = p+1, 0
	}
	if nextPage < len(t.pages) && t.pages[p][i].join(&t.pages[nextPage][next]) {
		t.remove(nextPage, next)
	}
	if i > 0 && t.pages[p][i-1].join(&t.pages[p][i]) {
		t.remove(p, i)
	}
}

// remove removes run i of page p, and the page if that was all of it.
func (t *Returns) remove(p, i int) {
	switch t.pages[p] = slices.Delete(t.pages[p], i, i+1); {
	case len(t.pages[p]) > 0:
	case len(t.pages) == 1:
		t.pages[0] = emptied(t.pages[0])
	case len(t.pages) == 2:
		t.pages = [][]Run{t.pages[1-p]} // there may have been many
	case p == 0:
		t.pages[0], t.pages = nil, t.pages[1:]
	default:
		t.pages = slices.Delete(t.pages, p, p+1)
	}
}

// Each visits every run in order.
func (t *Returns) Each(visit func(*Run)) {
	for _, page := range t.pages {
		for i := range page {
			visit(&page[i])
		}
	}
}
