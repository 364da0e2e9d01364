package runs

import (
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/warrenmq/warren/broker/ledger"
)

// Note is what a Ledger keeps beside a run.
type Note[N any] interface {
	// Like reports whether one of the two notes can stand for both.
	Like(other N) bool
}

// Noted is a run of at most ledger.Width messages, and its note.
type Noted[N any] struct {
	Run
	Note N
}

// Chunk is a run in a Ledger, with its numbers.
type Chunk[N any] = ledger.Chunk[Noted[N]]

// Ledger is a ledger.Ledger of runs that can hold a whole backlog: all of a queue may be unacked, or die at once. Pack moves the newest runs
// into packed pages. A page is unpacked for good when one of its messages is settled, since the others usually follow.
//
// The zero value is empty. Members may divide the same runs differently.
type Ledger[N Note[N]] struct {
	pages  []*ledgerPage[N] // none is empty
	newest ledger.Ledger[Noted[N]]
	open   int
}

// ledgerPage is consecutive chunks of a Ledger.
type ledgerPage[N Note[N]] struct {
	first  uint64 // above all numbers of the pages before, and at most its own lowest
	packed *packedChunks[N]
	loose  ledger.Ledger[Noted[N]] // if packed is nil
}

// Len is the count of open numbers.
func (l *Ledger[N]) Len() int { return l.open }

// chunks is the count of chunks that have open numbers.
func (l *Ledger[N]) chunks() int {
	n := l.newest.Chunks()
	for _, p := range l.pages {
		if n += p.loose.Chunks(); p.packed != nil {
			n += p.packed.runs.runs
		}
	}
	return n
}

// Push adds the messages of r, numbered from first. Numbers must increase from push to push.
func (l *Ledger[N]) Push(first uint64, r Run, note N) {
	for r.Count > 0 {
		part := r.Take(min(r.Count, ledger.Width))
		l.newest.Push(first, int(part.Count), Noted[N]{part, note})
		l.open += int(part.Count)
		first += uint64(part.Count)
	}
}

// restore appends a chunk that was obtained from Each.
func (l *Ledger[N]) restore(c Chunk[N]) {
	l.Pack(false)
	l.newest.Restore(c)
	l.open += bits.OnesCount64(c.Open)
}

// Pack packs the newest runs if they fill a page or, if tight, a short one.
func (l *Ledger[N]) Pack(tight bool) {
	n := l.newest.Chunks()
	if n < runsKept || n < pageRuns && !tight {
		return
	}
	packChunks(l.newest.Each, func(first uint64, p *packedChunks[N]) {
		l.pages = append(l.pages, &ledgerPage[N]{first: first, packed: p})
	})
	if l.newest.Reset(); n > 2*pageRuns {
		l.newest.Shrink()
	}
}

// First is the lowest open number; ok is false if nothing is open.
func (l *Ledger[N]) First() (number uint64, ok bool) { return l.oldest().First() }

// Front is the first chunk that has open numbers; ok is false if nothing is open. It is borrowed until the next change.
func (l *Ledger[N]) Front() (c *Chunk[N], ok bool) { return l.oldest().Front() }

func (l *Ledger[N]) oldest() *ledger.Ledger[Noted[N]] {
	if len(l.pages) == 0 {
		return &l.newest
	}
	return l.pages[0].unpacked()
}

// Take is ledger.Ledger.Take.
func (l *Ledger[N]) Take(from, to uint64, visit func(c *Chunk[N], taken uint64)) (count int) {
	if len(l.pages) > 0 {
		count = l.takeFromPages(from, to, visit)
	}
	count += l.newest.Take(from, to, visit)
	l.open -= count
	return count
}

func (l *Ledger[N]) takeFromPages(from, to uint64, visit func(c *Chunk[N], taken uint64)) (count int) {
	kept := l.find(from)
	next := kept
	for ; next < len(l.pages) && l.pages[next].first <= to; next++ {
		p := l.pages[next]
		l.pages[next] = nil // so that only one is unpacked at a time
		if count += p.unpacked().Take(from, to, visit); p.loose.Len() > 0 {
			p.loose.Shrink()
			l.pages[kept] = p
			kept++
		}
	}
	l.pages = deleted(l.pages, kept, next)
	return count
}

// deleted is slices.Delete that moves nothing at the front, and keeps no memory for an empty list.
func deleted[T any](list []T, from, to int) []T {
	switch {
	case from > 0:
		return slices.Delete(list, from, to)
	case to == len(list):
		return nil
	}
	clear(list[:to])
	return list[to:]
}

// find returns the position of the page that would hold number, or of the next one.
func (l *Ledger[N]) find(number uint64) int {
	if first, ok := l.newest.First(); ok && number >= first {
		return len(l.pages)
	}
	return max(sort.Search(len(l.pages), func(i int) bool { return l.pages[i].first > number })-1, 0)
}

// From visits the chunks that have open numbers, from the one that holds number or an earlier one, until visit returns false. It must not change them.
func (l *Ledger[N]) From(number uint64, visit func(*Chunk[N]) bool) {
	for _, p := range l.pages[l.find(number):] {
		if !p.from(number, visit) {
			return
		}
	}
	l.newest.From(number, visit)
}

// Each visits the chunks that have open numbers, in order. visit must not change them.
func (l *Ledger[N]) Each(visit func(*Chunk[N])) {
	l.From(0, func(c *Chunk[N]) bool { visit(c); return true })
}

// Change is Each for a visitor that changes notes or times.
func (l *Ledger[N]) Change(visit func(*Chunk[N])) {
	var changed Ledger[N]
	l.Each(func(c *Chunk[N]) {
		one := *c
		visit(&one)
		changed.restore(one)
	})
	*l = changed
}

// Runs visits the open messages.
func (l *Ledger[N]) Runs(visit func(*Run)) { l.Within(0, math.MaxUint64, visit) }

// Within visits the open messages in the entries from <= index < to. It does not decode the pages of other entries.
func (l *Ledger[N]) Within(from, to uint64, visit func(*Run)) {
	if l.open == 0 {
		return
	}
	var lent Run
	some := func(c *Chunk[N]) bool {
		if c.Item.Index >= from && c.Item.Index < to {
			c.Item.Select(c.Open, func(r Run) { lent = r; visit(&lent) })
		}
		return true
	}
	for _, p := range l.pages {
		if p.packed == nil || p.packed.runs.touches(from, to) {
			p.from(0, some)
		}
	}
	l.newest.From(0, some)
}

// from is ledger.Ledger.From.
func (p *ledgerPage[N]) from(number uint64, visit func(*Chunk[N]) bool) bool {
	if p.packed == nil {
		return p.loose.From(number, visit)
	}
	return p.packed.each(visit)
}

func (p *ledgerPage[N]) unpacked() *ledger.Ledger[Noted[N]] {
	if p.packed != nil {
		p.loose.Grow(p.packed.runs.runs)
		p.packed.each(func(c *Chunk[N]) bool { p.loose.Restore(*c); return true })
		p.packed = nil
	}
	return &p.loose
}
