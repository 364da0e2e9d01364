package stats

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// clock is a table with one thing, sampled by hand.
type clock struct {
	*Table[string]
	now int64
}

func (c *clock) tick(value int64) {
	c.now += intervalMs
	c.Sample(c.now, func(record func(string, []int64)) { record("x", []int64{value, -value}) })
}

func TestANewCounterHasARateAtOnce(t *testing.T) {
	c := &clock{Table: NewCounterTable[string](false), now: intervalMs}
	c.Sample(c.now, func(func(string, []int64)) {})
	c.tick(50)
	if rate := c.View("x").Rate(0); rate != 10 {
		t.Errorf("rate %v, want 10", rate)
	}
}

func TestRates(t *testing.T) {
	c := &clock{Table: NewTable[string](false)}
	if v := c.View("x"); !v.Empty() || v.Rate(0) != 0 {
		t.Error("something of nothing")
	}
	c.tick(10)
	if rate := c.View("x").Rate(0); rate != 0 {
		t.Errorf("rate %v of one sample", rate)
	}
	c.tick(60)
	if v := c.View("x"); v.Rate(0) != 10 || v.Rate(1) != -10 {
		t.Errorf("rates %v %v, want 10 and -10", v.Rate(0), v.Rate(1))
	}
	for range 100 {
		c.tick(60)
	}
	v := c.View("x")
	if v.Rate(0) != 0 || len(v.column(0)) > 4 {
		t.Errorf("rate %v, %d samples of a stretch without change", v.Rate(0), len(v.column(0)))
	}
	if since := v.IdleSince(); since > 3*intervalMs {
		t.Errorf("idle since %d", since)
	}
	c.tick(65)
	if rate := c.View("x").Rate(0); rate != 1 {
		t.Errorf("rate %v after a rest, want 1", rate)
	}
}

func TestSamples(t *testing.T) {
	c := &clock{Table: NewTable[string](false)}
	for i := range 5 {
		c.tick(int64(i))
	}
	got := c.View("x").Samples(0, 10*time.Second, 5*time.Second)
	want := []Sample{{4, 25000}, {3, 20000}, {2, 15000}}
	if len(got) != len(want) {
		t.Fatalf("%v", got)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("%v, want %v", got[i], want[i])
		}
	}
	if all := c.View("x").Samples(0, time.Hour, 5*time.Second); len(all) != 721 || all[5].Value != 0 || all[720].Value != 0 {
		t.Errorf("%d samples of an hour, and before the first %v", len(all), all[5])
	}
	if n := len(c.View("idle").Samples(0, 10*time.Second, 5*time.Second)); n != 3 {
		t.Errorf("%d samples of what has no numbers yet", n)
	}
	if n := len(c.View("x").Samples(0, time.Hour, 0)); n != 0 {
		t.Errorf("%d samples without a step", n)
	}
	for i := range 400 { // a queue that is never empty, for longer than its history is
		c.tick(int64(1000 + i))
	}
	if all := c.View("x").Samples(0, time.Hour, time.Minute); len(all) != 61 || all[60].Value < 1000 {
		t.Errorf("%d samples of an hour, and an hour ago %v", len(all), all[len(all)-1])
	}
	if n := len(c.View("x").Samples(0, 24*time.Hour, time.Second)); n != samplesMade {
		t.Errorf("%d samples of a day by the second", n)
	}
}

// TestHistoryIsBounded: ten minutes in a short table, a day in a long one, one sample a minute of what is not quite new.
func TestHistoryIsBounded(t *testing.T) {
	for _, long := range []bool{false, true} {
		c := &clock{Table: NewTable[string](long)}
		for i := range 2 * dayMs / intervalMs {
			c.tick(i)
		}
		v := c.View("x")
		span, most := int64(detailMs), 130
		if long {
			span, most = dayMs, 130+dayMs/coarseMs*2+10
		}
		if got := v.Last() - v.column(0)[0].Time; got < span-coarseMs || got > span+2*coarseMs || len(v.column(0)) > most {
			t.Errorf("long %v: %d s in %d samples", long, got/1000, len(v.column(0)))
		}
	}
}

// TestWhatIsGoneIsForgotten, and many things share the room there is.
func TestWhatIsGoneIsForgotten(t *testing.T) {
	table := NewTable[int](false)
	many := samplesMax / 10
	for round := range 30 {
		table.Sample(int64(round)*intervalMs, func(record func(int, []int64)) {
			for i := range many {
				record(i, []int64{int64(round * i)})
			}
		})
	}
	if n := len(table.View(7).column(0)); n > 10 || n < 2 {
		t.Errorf("%d samples each", n)
	}
	table.Sample(0, func(func(int, []int64)) {})
	if len(table.series) != 0 {
		t.Error("remembered")
	}
}

func TestBoard(t *testing.T) {
	b := NewBoard()
	c := Counts{Publish: 3, Ack: 2}
	b.VHost("a").Add(&c)
	b.VHost("b").Add(&c)
	b.Exchange("a", "x").Add(&Counts{PublishIn: 1})
	b.Prune(func(vhost, exchange string, isVHost bool) bool { return vhost == "a" && isVHost })
	if total := b.Total(); total[Publish] != 6 || total[Ack] != 4 {
		t.Errorf("total %v", total)
	}
	b.Exchanges(func(vhost, name string, c Counts) { t.Errorf("%s in %s is left", name, vhost) })
	seen := 0
	b.VHosts(func(string, Counts) { seen++ })
	if seen != 1 {
		t.Errorf("%d vhosts", seen)
	}
}

// Things that were alike have each their own history once they differ, also if the sampler fills one slice for all.
func TestThingsThatWereAlike(t *testing.T) {
	table, values := NewTable[int](false), []int64{0}
	rounds := [][]int64{{0, 0, 0}, {0, 0, 0}, {5, 5, 0}, {5, 9, 5}, {0, 9, 5}}
	for round, things := range rounds {
		table.Sample(int64(round)*intervalMs, func(record func(int, []int64)) {
			for thing, value := range things {
				values[0] = value
				record(thing, values)
			}
		})
	}
	for round, things := range rounds {
		for thing, want := range things {
			if got, _ := valueAt(table.View(thing).column(0), int64(round)*intervalMs); got != want {
				t.Errorf("thing %d in round %d: %d, want %d", thing, round, got, want)
			}
		}
	}
}

func TestMissedSamplesDoNotRaiseARate(t *testing.T) {
	c := &clock{Table: NewTable[string](false)}
	c.tick(0)
	c.now += 3 * intervalMs
	c.tick(200)
	if rate := c.View("x").Rate(0); rate != 10 {
		t.Errorf("rate %v, want 10", rate)
	}
}

// TestEverySampleComesBack as it was recorded, whatever its size: each of the last ten minutes, and of a long table one a minute before that.
func TestEverySampleComesBack(t *testing.T) {
	const began, width = 1_800_000_000_000, 40
	for _, long := range []bool{false, true} {
		table, random := NewTable[int](long), rand.New(rand.NewPCG(1, 2))
		values, truth := make([]int64, width), map[int64][]int64{}
		for now := int64(began); now < began+dayMs+dayMs/4; now += intervalMs {
			if now/dayMs%2 == 0 || random.IntN(3) == 0 {
				values[random.IntN(width)] = int64(random.Uint64()) >> random.IntN(64)
			}
			truth[now] = slices.Clone(values)
			table.Sample(now, func(record func(int, []int64)) { record(0, values) })
			if random.IntN(300) == 0 {
				checkHistory(t, table.View(0), random.IntN(width), truth, long)
			}
		}
	}
}

func checkHistory(t *testing.T, v View, i int, truth map[int64][]int64, long bool) {
	t.Helper()
	column, span := v.column(i), int64(detailMs)
	if long {
		span = dayMs
	}
	for ms := v.Last(); truth[ms] != nil && ms >= v.Last()-span; ms -= intervalMs {
		got, known := valueAt(column, ms)
		right := got == truth[ms][i]
		for back := ms; !right && ms < v.Last()-detailMs && back > ms-coarseMs; back -= intervalMs {
			right = truth[back] != nil && got == truth[back][i]
		}
		if !known || !right {
			t.Fatalf("long %v: number %d is %d (known: %v) %d s ago, and was %d", long, i, got, known, (v.Last()-ms)/1000, truth[ms][i])
		}
	}
}

// TestABusyObjectHasASmallHistory: thousands of queues, channels and connections have one each.
func TestABusyObjectHasASmallHistory(t *testing.T) {
	c := &clock{Table: NewTable[string](false), now: 1_800_000_000_000}
	for i := range int64(1000) {
		c.tick(i * 1000)
	}
	if size := cap(c.series["x"].older.bytes); size > 2048 {
		t.Errorf("ten minutes of two numbers take %d bytes", size)
	}
}
