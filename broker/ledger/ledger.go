// Package ledger tracks items that were handed out under increasing numbers and are not settled yet: the unacked messages of a consumer,
// the delivery tags of a channel.
//
// Up to 64 consecutive numbers share a Chunk with one item and one bit mask. Acks in any order therefore only flip bits and move nothing,
// and a burst takes a few chunks.
//
//  1. Push records a range of numbers that were handed out;
//  2. Take settles a range and reports, chunk by chunk, which numbers were still open;
//  3. Len is the count of open numbers.
package ledger

import (
	"fmt"
	"iter"
	"math/bits"
	"slices"
	"sort"
)

// Width is the most numbers a chunk holds.
const Width = 64

// Chunk is the range of numbers First..First+63; bit i of Open represents First+i.
type Chunk[T any] struct {
	First uint64
	Open  uint64
	Item  T
}

// Ledger is a list of chunks with rising numbers. The zero value is empty.
type Ledger[T any] struct {
	chunks []Chunk[T]
	head   int // chunks before it are settled
	dead   int // settled chunks at or after head
	open   int
}

// Len is the count of open numbers.
func (l *Ledger[T]) Len() int { return l.open }

// Chunks is the count of chunks that have open numbers.
func (l *Ledger[T]) Chunks() int { return len(l.chunks) - l.head - l.dead }

// Mask returns the bits of the first n numbers of a chunk.
func Mask(n int) uint64 { return 1<<n - 1 }

// Push records that first..first+n-1 were handed out. n is at most Width, and numbers must increase from push to push.
func (l *Ledger[T]) Push(first uint64, n int, item T) {
	if n <= 0 || n > Width {
		bug("a chunk holds 1 to 64 numbers, not %d", n)
	}
	l.chunks = append(l.chunks, Chunk[T]{First: first, Open: Mask(n), Item: item})
	l.open += n
}

// Extend is Push without a new chunk: it adds the numbers to the last one, if that has room and is still open, and its item also stands for
// first, which is the given distance from Chunk.First. It reports whether it did.
func (l *Ledger[T]) Extend(first uint64, n int, stands func(item *T, distance uint64) bool) bool {
	if len(l.chunks) == 0 {
		return false
	}
	c := &l.chunks[len(l.chunks)-1]
	distance := first - c.First
	if c.Open == 0 || distance+uint64(n) > Width || !stands(&c.Item, distance) {
		return false
	}
	c.Open |= Mask(n) << distance
	l.open += n
	return true
}

// Restore appends a chunk that was obtained from Each.
func (l *Ledger[T]) Restore(c Chunk[T]) {
	l.chunks = append(l.chunks, c)
	l.open += bits.OnesCount64(c.Open)
}

// Has reports whether number is open.
func (l *Ledger[T]) Has(number uint64) bool {
	i := l.find(number)
	if i >= len(l.chunks) {
		return false
	}
	c := &l.chunks[i]
	return number >= c.First && number-c.First < Width && c.Open&(1<<(number-c.First)) != 0
}

// First is the lowest open number; ok is false if nothing is open.
func (l *Ledger[T]) First() (number uint64, ok bool) {
	for i := l.head; i < len(l.chunks); i++ {
		if c := &l.chunks[i]; c.Open != 0 {
			return c.First + uint64(bits.TrailingZeros64(c.Open)), true
		}
	}
	return 0, false
}

// Front is the first chunk that has open numbers; ok is false if nothing is open. It is borrowed until the next change.
func (l *Ledger[T]) Front() (c *Chunk[T], ok bool) {
	for i := l.head; i < len(l.chunks); i++ {
		if l.chunks[i].Open != 0 {
			return &l.chunks[i], true
		}
	}
	return nil, false
}

// Take settles the open numbers from..to (inclusive) and returns their count. It calls visit for each affected chunk, with the bits that
// were taken; the chunk is borrowed.
func (l *Ledger[T]) Take(from, to uint64, visit func(c *Chunk[T], taken uint64)) int {
	count := 0
	for i := l.find(from); i < len(l.chunks) && l.chunks[i].First <= to; i++ {
		c := &l.chunks[i]
		taken := c.Open & window(c.First, from, to)
		if taken == 0 {
			continue
		}
		c.Open &^= taken
		count += bits.OnesCount64(taken)
		visit(c, taken)
		if c.Open == 0 {
			l.dead++
		}
	}
	l.open -= count
	l.trim()
	return count
}

// Each visits the chunks that have open numbers, in order.
func (l *Ledger[T]) Each(visit func(c *Chunk[T])) {
	for i := l.head; i < len(l.chunks); i++ {
		if l.chunks[i].Open != 0 {
			visit(&l.chunks[i])
		}
	}
}

// From visits the chunks that have open numbers, starting with the one that may hold number, until visit returns false. It reports
// whether it got to the end.
func (l *Ledger[T]) From(number uint64, visit func(c *Chunk[T]) bool) bool {
	for i := l.find(number); i < len(l.chunks); i++ {
		if l.chunks[i].Open != 0 && !visit(&l.chunks[i]) {
			return false
		}
	}
	return true
}

// Numbers yields the open numbers from..to, in order.
func (l *Ledger[T]) Numbers(from, to uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for i := l.find(from); i < len(l.chunks) && l.chunks[i].First <= to; i++ {
			c := &l.chunks[i]
			for open := c.Open & window(c.First, from, to); open != 0; open &= open - 1 {
				if !yield(c.First + uint64(bits.TrailingZeros64(open))) {
					return
				}
			}
		}
	}
}

// All reports whether holds is true of the items of all open numbers from..to.
func (l *Ledger[T]) All(from, to uint64, holds func(item *T) bool) bool {
	for i := l.find(from); i < len(l.chunks) && l.chunks[i].First <= to; i++ {
		if c := &l.chunks[i]; c.Open&window(c.First, from, to) != 0 && !holds(&c.Item) {
			return false
		}
	}
	return true
}

// Grow makes room for n more chunks.
func (l *Ledger[T]) Grow(n int) { l.chunks = slices.Grow(l.chunks, n) }

// Shrink gives memory back if little of it is used.
func (l *Ledger[T]) Shrink() {
	if l.Chunks() < cap(l.chunks)/8 {
		l.compact()
		l.chunks = slices.Clone(l.chunks)
	}
}

// Reset empties the ledger and keeps its memory.
func (l *Ledger[T]) Reset() {
	clear(l.chunks)
	*l = Ledger[T]{chunks: l.chunks[:0]}
}

// window returns the bits of a chunk starting at first that lie in from..to.
func window(first, from, to uint64) uint64 {
	mask := ^uint64(0)
	if from > first {
		if from-first >= Width {
			return 0
		}
		mask <<= from - first
	}
	if to < first {
		return 0
	}
	if last := to - first; last < Width-1 {
		mask &= ^uint64(0) >> (Width - 1 - last)
	}
	return mask
}

// find returns the position of the chunk that would hold number, or of the next one.
func (l *Ledger[T]) find(number uint64) int {
	if l.head < len(l.chunks) && number <= l.chunks[l.head].First {
		return l.head
	}
	live := l.chunks[l.head:]
	i := sort.Search(len(live), func(i int) bool { return live[i].First > number })
	return l.head + max(i-1, 0)
}

// chunksKept is the largest capacity that a ledger keeps when all is settled: each of thousands of consumers may have had a burst.
const chunksKept = 160

// trim drops settled chunks: always at the front, and in the middle once they are the majority.
func (l *Ledger[T]) trim() {
	for l.head < len(l.chunks) && l.chunks[l.head].Open == 0 {
		l.chunks[l.head] = Chunk[T]{}
		l.head++
		l.dead--
	}
	switch {
	case l.head == len(l.chunks) && cap(l.chunks) > chunksKept:
		l.chunks, l.head, l.dead = nil, 0, 0
	case l.head == len(l.chunks):
		l.chunks, l.head, l.dead = l.chunks[:0], 0, 0
	case l.head+l.dead > 32 && l.head+l.dead > len(l.chunks)/2:
		l.compact()
	}
}

func (l *Ledger[T]) compact() {
	kept := l.chunks[:0]
	for _, c := range l.chunks[l.head:] {
		if c.Open != 0 {
			kept = append(kept, c)
		}
	}
	clear(l.chunks[len(kept):])
	l.chunks, l.head, l.dead = kept, 0, 0
}

func bug(format string, values ...any) { panic("ledger: " + fmt.Sprintf(format, values...)) }
