package runs

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/warrenmq/warren/broker/queue/codec"
)

// TestWheelAgainstAList holds messages back for anything between a millisecond and years, and lets time pass in steps of
// any size: what is due comes in the order of its time, and what is due at one time in the order in which it came.
func TestWheelAgainstAList(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 5))
		spans := []int64{5, 900, 70_000, 4_000_000, 90_000_000, 5 * 365 * 86_400_000}
		now := 1_700_000_000_000 + rng.Int64N(86_400_000)
		var w Wheel
		var list []Run
		for step := range 1500 {
			for range rng.IntN(4) {
				r := Run{Index: uint64(step), Offset: uint32(rng.IntN(1000)), Stride: 40, Count: 1 + uint32(rng.IntN(3)), Size: 16}
				r.Due = now + 1 + rng.Int64N(spans[rng.IntN(len(spans))])
				if rng.IntN(3) == 0 && len(list) > 0 { // at the time of another
					r.Due = list[rng.IntN(len(list))].Due
				}
				if r.Due <= now {
					continue
				}
				w.Add(r, now)
				at := slices.IndexFunc(list, func(o Run) bool { return o.Due > r.Due })
				if at < 0 {
					at = len(list)
				}
				list = slices.Insert(list, at, r)
			}
			checkWheel(t, &w, list, now)
			now += rng.Int64N(spans[rng.IntN(len(spans)-1)])
			if next := w.Next(); next > now && rng.IntN(2) == 0 {
				now = next
			}
			var got []Run
			w.Due(now, func(r Run) { got = append(got, r) })
			n := 0
			for n < len(list) && list[n].Due <= now {
				n++
			}
			if !slices.Equal(singles(got), singles(list[:n])) {
				t.Fatalf("seed %d, step %d: %d are due, should be %d, or in another order", seed, step, len(got), n)
			}
			list = list[n:]
			if step%100 == 0 {
				w = reloadWheel(t, &w)
			}
		}
	}
}

// TestAWheelFindsTheRunsOfSomeEntries, also in slots whose blocks are not in log order. Packing drops what it is not told of.
func TestAWheelFindsTheRunsOfSomeEntries(t *testing.T) {
	const entries = 5000
	rng := rand.New(rand.NewPCG(1, 5))
	var w Wheel
	for i := range uint64(entries) {
		w.Add(Run{Index: (i + entries/3) % entries, Stride: 40, Count: 1, Due: 1 + rng.Int64N(200_000)}, 0)
	}
	for from := uint64(0); from < entries; from += 25 {
		var got []uint64
		w.Within(from, from+25, func(r *Run) { got = append(got, r.Index) })
		if slices.Sort(got); len(slices.Compact(got)) != 25 || got[0] != from || got[24] != from+24 {
			t.Fatalf("from %d: %v", from, got)
		}
	}
}

func checkWheel(t *testing.T, w *Wheel, list []Run, now int64) {
	t.Helper()
	count, bytes := int64(0), int64(0)
	for i := range list {
		count, bytes = count+int64(list[i].Count), bytes+list[i].Bytes()
	}
	if w.Count != count || w.Bytes != bytes || len(singles(collect(w.Each))) != int(count) {
		t.Fatalf("%d wait (%d bytes), says %d (%d)", count, bytes, w.Count, w.Bytes)
	}
	if next := w.Next(); len(list) > 0 && (next <= now || next > list[0].Due) || len(list) == 0 && next != 0 {
		t.Fatalf("at %d it wants to be looked at at %d, %d wait, the first until %d", now, next, len(list), list[0].Due)
	}
}

func reloadWheel(t *testing.T, w *Wheel) (again Wheel) {
	t.Helper()
	written := codec.Writer(nil)
	w.Code(written)
	r := codec.Reader(written.Data)
	again.Code(r)
	if r.Bad || len(r.Data) > 0 || again.Next() != w.Next() || again.slots != nil && again.begins != w.begins {
		t.Fatal("a wheel cannot be read from what it wrote")
	}
	return again
}

// BenchmarkAllFallDueAtOnce, as after an outage, with delays that differ. The time for a message must hardly depend on their number.
func BenchmarkAllFallDueAtOnce(b *testing.B) {
	for _, n := range []uint64{10_000, 100_000} {
		b.Run(strconv.FormatUint(n, 10), func(b *testing.B) {
			for b.Loop() {
				var w Wheel
				for i := range n {
					w.Add(Run{Index: i + 1, Stride: 40, Count: 1, Due: 60_000 + int64(i*7919%60_000)}, 1)
				}
				w.Due(3_600_000, func(Run) {})
			}
			b.ReportMetric(float64(b.Elapsed())/float64(uint64(b.N)*n), "ns/message")
		})
	}
}

// TestCatchingUpUnpacksLittle: after an outage of days, the same messages leave in the same order as by one call of Due.
func TestCatchingUpUnpacksLittle(t *testing.T) {
	const begins, days = int64(1_700_000_000_123), 3 * 86_400_000
	rng := rand.New(rand.NewPCG(5, 5))
	var once, stepped Wheel
	for i := range uint64(20 * looseRuns) {
		r := Run{Index: i + 1, Stride: 40, Count: 1, Due: begins + 1 + rng.Int64N(pickOne[int64](rng, 30_000, days))}
		once.Add(r, begins)
		stepped.Add(r, begins)
	}
	for _, now := range []int64{begins + days/2, begins + days} {
		var got, want []Run
		unpacked, left := int64(0), stepped.Count
		leave := func(r Run) { got, unpacked, left = append(got, r), max(unpacked, left-stepped.Count), stepped.Count }
		once.Due(now, func(r Run) { want = append(want, r) })
		stepped.CatchUp(now, leave)
		stepped.Due(now, leave)
		if !slices.Equal(got, want) || unpacked > looseRuns {
			t.Errorf("%d of %d messages, or in another order; %d at once", len(got), len(want), unpacked)
		}
	}
}
