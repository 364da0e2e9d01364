package runs

import (
	"math"
	"slices"
	"sort"
)

// Returns is the requeued messages, in redelivery order. Like a lane it is consumed at the front; unlike a lane it allows insertion anywhere.
// A queue uses either Append or Insert.
type Returns struct {
	pages []*returnsPage // a page is empty only if it is the only one. Members may divide the same runs differently
	puts  int            // since the pages were packed
	Count int64
	Bytes int64
}

// returnsPage is consecutive runs of Returns.
type returnsPage struct {
	runs   []Run // only the first if the page is packed
	packed block
}

// looseRuns is how many runs are not worth packing. Wheel.CatchUp depends on it, so another value needs a new format.
const looseRuns = 1024

// putsPerPage: a long list is packed after this many insertions for each page. Insertions that unpack page after page then take a bounded time each.
const putsPerPage = 4

// pageRuns is the length at which a page is split, and so the most runs that a change moves. Snapshots of a Ledger depend on it.
const pageRuns = 128

// Front is the next run, nil if there is none.
func (t *Returns) Front() *Run {
	if t.Count == 0 {
		return nil
	}
	return &t.pages[0].unpacked()[0]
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
	p := sort.Search(len(t.pages)-1, func(p int) bool { return follows(&t.pages[p+1].runs[0]) })
	runs := t.pages[p].unpacked()
	t.join(t.put(p, sort.Search(len(runs), func(i int) bool { return follows(&runs[i]) }), r))
}

// putLast is put at the end.
func (t *Returns) putLast(r Run) (page, at int) {
	if len(t.pages) == 0 {
		t.pages = []*returnsPage{{}}
	}
	last := len(t.pages) - 1
	return t.put(last, len(t.pages[last].unpacked()), r)
}

// put inserts r at position i of the unpacked page p, and returns where it is after a split. It stays on the page of the run before it.
func (t *Returns) put(p, i int, r Run) (page, at int) {
	t.packOthers(p)
	if full := t.pages[p].runs; len(full) >= pageRuns {
		half := len(full) / 2
		t.pages = slices.Insert(t.pages, p, &returnsPage{runs: slices.Clone(full[:half])})
		if t.pages[p+1].runs = slices.Delete(full, 0, half); i > half {
			p, i = p+1, i-half
		}
	}
	t.pages[p].runs = slices.Insert(t.pages[p].runs, i, r)
	t.Count += int64(r.Count)
	t.Bytes += r.Bytes()
	return p, i
}

// packOthers counts an insertion into a page. If it is time, it packs the other pages, except those at the front.
func (t *Returns) packOthers(used int) {
	if t.puts++; t.puts < max(looseRuns, putsPerPage*len(t.pages)) {
		return
	}
	t.puts = 0
	for p := looseRuns / pageRuns; p < len(t.pages); p++ {
		if page := t.pages[p]; p != used && page.packed.runs == 0 {
			page.pack()
		}
	}
}

// join joins a run that was just put with its neighbours, where it can.
func (t *Returns) join(p, i int) {
	runs, nextPage, next := t.pages[p].runs, p, i+1
	if next == len(runs) {
		nextPage, next = p+1, 0
	}
	if nextPage < len(t.pages) && runs[i].join(&t.pages[nextPage].runs[next]) {
		t.remove(nextPage, next)
	}
	if i > 0 && runs[i-1].join(&runs[i]) {
		t.remove(p, i)
	}
}

// remove removes run i of page p, and the page if that was all of it.
func (t *Returns) remove(p, i int) {
	page := t.pages[p]
	switch page.runs = slices.Delete(page.unpacked(), i, i+1); {
	case len(page.runs) > 0:
	case len(t.pages) == 1:
		page.runs = emptied(page.runs)
	case len(t.pages) == 2:
		t.pages = []*returnsPage{t.pages[1-p]} // there may have been many
	default:
		t.pages = deleted(t.pages, p, p+1)
	}
}

// Each visits every run in order.
func (t *Returns) Each(visit func(*Run)) { t.Within(0, math.MaxUint64, visit) }

// Within visits the runs in the entries from <= index < to. It does not decode the pages of other entries.
func (t *Returns) Within(from, to uint64, visit func(*Run)) {
	for _, page := range t.pages {
		if page.packed.runs > 0 {
			page.packed.within(from, to, visit)
		} else {
			visitWithin(page.runs, from, to, visit)
		}
	}
}

func (p *returnsPage) unpacked() []Run {
	if p.packed.runs > 0 {
		*p = returnsPage{runs: unpack(p.packed, nil)}
	}
	return p.runs
}

func (p *returnsPage) pack() { *p = returnsPage{runs: []Run{p.runs[0]}, packed: pack(p.runs)} }
