package runs

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/ledger"
	"github.com/warrenmq/warren/broker/queue/codec"
)

type stamp int64

func (s stamp) Like(other stamp) bool { return s == other }

func (s *stamp) code(w *codec.Codec) { w.Int64(s) }

func codeStamped(w *codec.Codec, l *Ledger[stamp], paged bool) *codec.Codec {
	l.Code(w, paged, func(n *Noted[stamp]) {
		n.Note.code(w)
		n.Code(w)
	}, (*stamp).code)
	return w
}

// ledgers holds the same runs three times: never packed, packed, and packed and read from a snapshot now and then.
type ledgers struct {
	*testing.T
	*randomRuns
	plain          ledger.Ledger[Noted[stamp]]
	kept, restored Ledger[stamp]
	number         uint64
}

// TestLedgerAgainstAPlainOne pushes and settles at random: in front, in the middle, and across many pages.
func TestLedgerAgainstAPlainOne(t *testing.T) {
	for seed := range uint64(4) {
		l := &ledgers{T: t, randomRuns: newRandomRuns(seed, []int{0, 5, 50, 100}[seed]), number: 1 << 40}
		pages := 0
		for step := range 60 {
			for range l.rng.IntN(600) {
				l.push()
			}
			pages = max(pages, len(l.kept.pages))
			for range l.rng.IntN(20) {
				from := l.anyNumber()
				l.take(from, from+l.rng.Uint64N(1<<l.rng.IntN(9)))
			}
			if step%8 == 7 {
				l.take(pickOne(l.rng, 0, l.anyNumber()), l.anyNumber())
				l.change()
			}
			l.compare(&l.kept)
			l.compare(&l.restored)
			l.snapshot(step%3 > 0)
		}
		if l.take(0, math.MaxUint64); pages < 10 || l.kept.pages != nil {
			t.Errorf("seed %d: at most %d pages, and %d in the end", seed, pages, len(l.kept.pages))
		}
	}
}

func (l *ledgers) anyNumber() uint64 {
	first, _ := l.plain.First()
	return first + l.rng.Uint64N(l.number-first+1)
}

func (l *ledgers) push() {
	r, note := l.next(), stamp(l.number/50)
	l.number += pickOne[uint64](l.rng, 0, 0, 0, 3)
	if l.rng.IntN(100) == 0 {
		l.kept.Pack(l.rng.IntN(2) == 0)
	}
	l.kept.Push(l.number, r, note)
	l.restored.Push(l.number, r, note)
	for r.Count > 0 {
		part := r.Take(min(r.Count, ledger.Width))
		l.plain.Push(l.number, int(part.Count), Noted[stamp]{part, note})
		l.number += uint64(part.Count)
	}
}

func (l *ledgers) take(from, to uint64) {
	taken := func(take func(from, to uint64, visit func(*Chunk[stamp], uint64)) int) (list []Chunk[stamp]) {
		take(from, to, func(c *Chunk[stamp], bits uint64) {
			list = append(list, Chunk[stamp]{First: c.First, Open: bits, Item: c.Item})
		})
		return list
	}
	if want := taken(l.plain.Take); !slices.Equal(taken(l.kept.Take), want) || !slices.Equal(taken(l.restored.Take), want) {
		l.Fatalf("%d..%d takes other messages", from, to)
	}
}

func (l *ledgers) change() {
	later := func(c *Chunk[stamp]) { c.Item.Note++; c.Item.Due++ }
	l.plain.Each(later)
	l.kept.Change(later)
	l.restored.Change(later)
}

func (l *ledgers) compare(packed *Ledger[stamp]) {
	number, to := l.anyNumber(), l.last.Index-l.rng.Uint64N(1000)
	var got, want []Chunk[stamp]
	var within []Run
	l.plain.Each(func(c *Chunk[stamp]) {
		if want = append(want, *c); c.Item.Index >= to-300 && c.Item.Index < to {
			c.Item.Select(c.Open, func(r Run) { within = append(within, r) })
		}
	})
	packed.Each(func(c *Chunk[stamp]) { got = append(got, *c) })
	if front, ok := packed.Front(); !slices.Equal(got, want) || packed.Len() != l.plain.Len() || ok != (want != nil) || ok && *front != want[0] {
		l.Fatalf("%d chunks with %d messages, want %d with %d, or they are others", len(got), packed.Len(), len(want), l.plain.Len())
	}
	if got := collect(func(visit func(*Run)) { packed.Within(to-300, to, visit) }); !slices.Equal(got, within) {
		l.Fatalf("%d runs before entry %d, want %d", len(got), to, len(within))
	}
	earlier := func(c Chunk[stamp]) bool { return c.First+uint64(c.Item.Count) <= number }
	got, want = nil, slices.DeleteFunc(want, earlier)
	packed.From(number, func(c *Chunk[stamp]) bool {
		if !earlier(*c) {
			got = append(got, *c)
		}
		return len(got) < 200
	})
	if !slices.Equal(got, want[:min(200, len(want))]) {
		l.Fatalf("other chunks from %d on", number)
	}
}

func (l *ledgers) snapshot(paged bool) {
	data := codeStamped(codec.Writer(nil), &l.restored, paged).Data
	if !bytes.Equal(data, codeStamped(codec.Writer(nil), &l.kept, paged).Data) {
		l.Fatal("a restored ledger writes another snapshot")
	}
	l.restored = Ledger[stamp]{}
	if r := codeStamped(codec.Reader(data), &l.restored, true); r.Bad || len(r.Data) > 0 {
		l.Fatalf("%d of %d bytes were not read", len(r.Data), len(data))
	}
}
