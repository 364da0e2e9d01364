package runs

import (
	"slices"
	"testing"
)

// TestExtractAndInsertAgainstAList: a job takes messages from anywhere in a long lane, and some come back to their places.
func TestExtractAndInsertAgainstAList(t *testing.T) {
	for seed := range uint64(12) {
		g := newRandomRuns(seed, []int{0, 5, 50, 100}[seed%4])
		var l Lane
		var list []Run
		for range 8 {
			for range g.rng.IntN(400) {
				r := g.next()
				r.Count = min(r.Count, 5)
				list = append(list, singles([]Run{r})...)
				l.pushTight(r)
			}
			var out []Run
			list, out = extractSome(t, g, &l, list)
			checkLane(t, g, &l, list)
			g.rng.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
			for _, r := range out[:g.rng.IntN(1+len(out))] {
				l.Insert(r)
				list = append(list, singles([]Run{r})...)
			}
			slices.SortFunc(list, func(a, b Run) int { return a.Place().Compare(b.Place()) })
			checkLane(t, g, &l, list)
			l = reloadLane(t, &l)
			checkLane(t, g, &l, list)
		}
	}
}

// TestNewMessagesStayBehindWhenTheNewestWereExtracted, and the head has room for them.
func TestNewMessagesStayBehindWhenTheNewestWereExtracted(t *testing.T) {
	var l Lane
	one := func(index uint64) Run { return Run{Index: index, Stride: 40, Count: 1} }
	const newest = laneHead + laneTail // the only one behind a block
	for i := range uint64(newest + 1) {
		l.push(one(i))
	}
	l.take(1)
	l.extract([]Part{{Index: newest, Stride: 40, Count: 1}}, func(Run, uint32) {})
	l.push(one(newest + 1))
	if got := collect(l.Each); !slices.IsSortedFunc(got, placed) {
		t.Error("a new message has overtaken others")
	}
}

// extractSome extracts a few, most or all of the messages in a random stretch of the lane. It returns the others, and the extracted runs.
func extractSome(t *testing.T, g *randomRuns, l *Lane, list []Run) (rest, out []Run) {
	t.Helper()
	from := g.rng.IntN(1 + len(list))
	to, percent := from+g.rng.IntN(1+len(list)-from), pickOne(g.rng, 5, 70, 100)
	var want []Run
	var parts []Part
	for i, r := range list {
		if i < from || i >= to || g.rng.IntN(100) >= percent {
			rest = append(rest, r)
			continue
		}
		want = append(want, r)
		if n := len(parts) - 1; n >= 0 && parts[n].Index == r.Index && parts[n].Stride == r.Stride && parts[n].Offset+r.Stride*parts[n].Count == r.Offset {
			parts[n].Count++
		} else {
			parts = append(parts, Part{Place: r.Place(), Stride: r.Stride, Count: 1})
		}
	}
	if len(parts) > 0 {
		l.extract(parts, func(r Run, _ uint32) { out = append(out, r) })
	}
	if got := singles(out); !slices.Equal(got, want) {
		t.Fatalf("%d messages were extracted instead of %d, or others", len(got), len(want))
	}
	return rest, out
}
