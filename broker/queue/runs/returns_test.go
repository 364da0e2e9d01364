package runs

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/warrenmq/warren/broker/queue/codec"
)

// placed puts messages into the order in which a classic queue delivers them.
func placed(a, b Run) int {
	return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Offset, b.Offset))
}

// TestReturnsAgainstAList gives runs back in any order, in pieces, and takes them again.
func TestReturnsAgainstAList(t *testing.T) {
	for seed := range uint64(60) {
		g := newRandomRuns(seed, []int{0, 5, 60}[seed%3])
		sorted := seed%2 == 0
		var held, list []Run // single messages that are out, and that came back
		var r Returns
		for step := range 400 {
			for range g.rng.IntN(4) {
				one := g.next()
				one.Count = min(one.Count, 20)
				held = append(held, singles([]Run{one})...)
			}
			for range g.rng.IntN(6) {
				if len(held) == 0 {
					break
				}
				list = giveBack(g.rng, &r, &held, list, sorted)
			}
			list = takeSome(t, g.rng, &r, list)
			bytes := int64(0)
			for i := range list {
				bytes += list[i].Bytes()
			}
			if got := singles(collect(r.Each)); !slices.Equal(got, list) || r.Count != int64(len(list)) || r.Bytes != bytes {
				t.Fatalf("seed %d, step %d: holds %d messages (says %d, %d bytes), should be %d (%d bytes), or in another order",
					seed, step, len(got), r.Count, r.Bytes, len(list), bytes)
			}
		}
	}
}

// TestReturnsBecomeOneRunAgain: a run that was handed out in pieces and comes back in any order.
func TestReturnsBecomeOneRunAgain(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	for range 50 {
		whole := Run{Index: 5, Offset: 63, Stride: 40, Count: 200, Size: 16}
		pieces := singles([]Run{whole})
		rng.Shuffle(len(pieces), func(i, j int) { pieces[i], pieces[j] = pieces[j], pieces[i] })
		var r Returns
		for _, p := range pieces {
			r.Insert(p)
		}
		if got := collect(r.Each); len(got) != 1 || got[0] != whole {
			t.Fatalf("%d runs instead of one", len(got))
		}
	}
}

// TestRunsJoinAcrossPages: a member that has read a snapshot divides its pages differently, and must have the same runs.
func TestRunsJoinAcrossPages(t *testing.T) {
	var want []Run
	for i := range 3 * pageRuns {
		want = append(want, Run{Index: uint64(i), Offset: 63, Stride: 40, Count: 3, Priority: uint8(i % 3)})
	}
	want[7].Count = 20 * pageRuns
	slices.SortFunc(want, placed)
	for seed := range uint64(5) {
		var r Returns
		pieces, put := singles(want), r.Append
		if seed > 0 {
			rand.New(rand.NewPCG(seed, 0)).Shuffle(len(pieces), func(i, j int) { pieces[i], pieces[j] = pieces[j], pieces[i] })
			put = r.Insert
		}
		for _, p := range pieces {
			if put(p); slices.ContainsFunc(r.pages, func(page *returnsPage) bool { return len(page.runs) > pageRuns }) {
				t.Fatalf("seed %d: a page grows, and each requeue takes longer", seed)
			}
		}
		var got []Run
		for r.Front() != nil {
			got = append(got, r.Take(r.Front().Count))
		}
		if !slices.Equal(got, want) {
			t.Errorf("seed %d: %d runs, want %d, or they are others", seed, len(got), len(want))
		}
	}
}

// TestARunJoinsInAPageThatItSplits, at any place in it.
func TestARunJoinsInAPageThatItSplits(t *testing.T) {
	for at := range uint64(pageRuns) {
		var r Returns
		for i := range uint64(pageRuns) {
			r.Insert(Run{Index: i, Stride: 40, Count: 1})
		}
		if r.Insert(Run{Index: at, Offset: 40, Stride: 40, Count: 1}); len(collect(r.Each)) != pageRuns {
			t.Errorf("run %d is not joined", at)
		}
	}
}

// TestReturnsThatNeverRunEmptyDoNotGrow: consumers requeue the same messages for as long as their database is down.
func TestReturnsThatNeverRunEmptyDoNotGrow(t *testing.T) {
	for name, put := range map[string]func(*Returns, Run){"quorum": (*Returns).Append, "classic": (*Returns).Insert} {
		var r Returns
		for i := range uint64(100_000) {
			if put(&r, Run{Index: i + 1, Stride: 40, Count: 1}); i >= 10 {
				if got := r.Take(1); got.Index != i-9 {
					t.Fatalf("%s: message %d comes in place of %d", name, got.Index, i-9)
				}
			}
		}
		if room := cap(r.pages[0].runs); room > 200 || len(r.pages) > 1 {
			t.Errorf("%s: 10 messages take room for %d", name, room)
		}
	}
}

// giveBack returns a stretch of held messages that are one run.
func giveBack(rng *rand.Rand, r *Returns, held *[]Run, list []Run, sorted bool) []Run {
	from := rng.IntN(len(*held))
	back, to := (*held)[from], from+1
	for to < len(*held) && rng.IntN(3) > 0 && back.join(&(*held)[to]) {
		to++
	}
	*held = slices.Delete(*held, from, to)
	if !sorted {
		r.Append(back)
		return append(list, singles([]Run{back})...)
	}
	r.Insert(back)
	list = append(list, singles([]Run{back})...)
	slices.SortFunc(list, placed)
	return list
}

func takeSome(t *testing.T, rng *rand.Rand, r *Returns, list []Run) []Run {
	t.Helper()
	for rng.IntN(3) > 0 && len(list) > 0 {
		n := 1 + uint32(rng.IntN(int(r.Front().Count)))
		if got := singles([]Run{r.Take(n)}); !slices.Equal(got, list[:n]) {
			t.Fatalf("took %+v instead of %+v", got, list[:n])
		}
		list = list[n:]
	}
	if (r.Front() == nil) != (len(list) == 0) {
		t.Fatalf("front is %v of %d", r.Front(), len(list))
	}
	return list
}

// BenchmarkReturnEverything gives 100,000 single messages back, in order and in any order.
func BenchmarkReturnEverything(b *testing.B) {
	const messages = 100000
	for name, shuffled := range map[string]bool{"in order": false, "in any order": true} {
		b.Run(name, func(b *testing.B) {
			runs := make([]Run, messages)
			for i := range runs {
				runs[i] = Run{Index: uint64(i), Offset: 63, Stride: 40, Count: 1, Size: 16}
			}
			if shuffled {
				rand.New(rand.NewPCG(1, 1)).Shuffle(messages, func(i, j int) { runs[i], runs[j] = runs[j], runs[i] })
			}
			for b.Loop() {
				var r Returns
				for i := range runs {
					r.Insert(runs[i])
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/messages, "ns/message")
		})
	}
}

// BenchmarkRequeueOfTwoConsumers that hold alternating messages of mixed priorities. The time for a message must not depend on their number.
func BenchmarkRequeueOfTwoConsumers(b *testing.B) {
	for _, n := range []uint64{10_000, 100_000} {
		b.Run(strconv.FormatUint(n, 10), func(b *testing.B) {
			for b.Loop() {
				var r Returns
				for i := range n {
					r.Insert(Run{Index: 2*i%n + 2*i/n + 1, Stride: 40, Count: 1, Priority: uint8(i % 3)})
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(uint64(b.N)*n), "ns/message")
		})
	}
}

// TestLongReturnsAgainstAList: packed pages take insertions, give messages to jobs, and are written as one block.
func TestLongReturnsAgainstAList(t *testing.T) {
	for seed := range uint64(3) {
		g := newRandomRuns(seed, []int{0, 2, 5}[seed])
		var list []Run
		for range 4 * looseRuns {
			list = append(list, singles([]Run{g.next()})...)
		}
		var r, read Returns
		for _, i := range g.rng.Perm(len(list)) {
			r.Insert(list[i])
		}
		all, got, want := collect(r.Each), codec.Writer(nil), codec.Writer(nil)
		r.Code(got)
		if codeRuns(want, &all, 0); !slices.Equal(got.Data, want.Data) {
			t.Fatalf("seed %d: the snapshot is not one block of all runs", seed)
		}
		read.Code(codec.Reader(got.Data))
		middle := read.pages[len(read.pages)/2]
		if middle.packed.runs == 0 {
			t.Fatalf("seed %d: the middle is not packed", seed)
		}
		gone := middle.runs[0].Part(0, 1)
		read.Extract([]Part{{Place: gone.Place(), Stride: gone.Stride, Count: 1}}, func(Run, uint32) {})
		slices.SortFunc(list, placed)
		for list = slices.DeleteFunc(list, func(r Run) bool { return r == gone }); len(list) > 0; {
			list = takeSome(t, g.rng, &read, list)
		}
	}
}
