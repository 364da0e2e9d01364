package budget

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

// TestTheCollectorHasRoomUnderLoad: for what is allocated in a quarter of a second, up to 32 MiB; for more if collections are costly, as far as the
// budget goes; at rest for half of what it has to scan, or a quarter of what lives.
func TestTheCollectorHasRoomUnderLoad(t *testing.T) {
	for _, c := range []struct {
		heap
		most    uint64
		percent int
	}{
		{heap{live: 2 << 20}, collectorMost, 100},
		{heap{live: 80 << 20, scanned: 4 << 20}, collectorMost, 25},
		{heap{live: 40 << 20, perSecond: 80 << 20}, collectorMost, 50},
		{heap{live: 16 << 20, perSecond: 200 << 20, cost: 4 * time.Millisecond}, collectorMost, 200},
		{heap{live: 16 << 20, perSecond: 400 << 20, cost: 4 * time.Millisecond}, collectorMost, 300},
		{heap{live: 32 << 20, perSecond: 64 << 30, cost: time.Millisecond}, collectorMost, 200},
		{heap{live: 1 << 20, perSecond: 64 << 30, cost: time.Millisecond}, collectorMost, 1600},
		{heap{live: 400 << 20, scanned: 500 << 20, perSecond: 64 << 30}, collectorMost, 50},
		{heap{live: 64 << 20, perSecond: 64 << 30}, 32 << 20, 50},
		{heap{live: 40 << 20, perSecond: 80 << 20, cost: 5 * time.Millisecond}, collectorMost, 50},
		{heap{live: 40 << 20, perSecond: 20 << 20, cost: 50 * time.Millisecond}, collectorMost, 75},
		{heap{live: 40 << 20, perSecond: 20 << 20, cost: time.Second}, collectorMost, 100},
		{heap{live: 40 << 20, perSecond: 20 << 20, cost: time.Second}, 20 << 20, 50},
		{heap{live: 40 << 20, cost: time.Second}, collectorMost, 25},
	} {
		if got := c.gcPercent(c.most); got != c.percent {
			t.Errorf("%+v: %d %%", c, got)
		}
	}
	for budget, most := range map[uint64]uint64{0: collectorMost, 256 << 20: 32 << 20, 1 << 40: collectorMost} {
		c := OpenPacer(budget)
		if c.most.Load() != most {
			t.Errorf("of a budget of %d bytes the collector gets %d", budget, c.most.Load())
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
	if usual := debug.SetGCPercent(100); usual != 100 {
		t.Errorf("%d %% are left behind", usual)
	}
}

// TestThePacerWakesAfterEachCollection, so that a burst does not wait a second for its headroom.
func TestThePacerWakesAfterEachCollection(t *testing.T) {
	c := &Pacer{stop: make(chan struct{}), collected: nextCollection()}
	defer time.AfterFunc(time.Minute, func() { close(c.stop) }).Stop()
	for range 3 {
		if runtime.GC(); !c.await(nil) {
			t.Fatal("it has missed a collection")
		}
	}
}

// TestTheRateHoldsBetweenCollectionsThatComeQuickly, so that the headroom can be set after each of them.
func TestTheRateHoldsBetweenCollectionsThatComeQuickly(t *testing.T) {
	began := time.Now()
	m := meter{at: began}
	for _, step := range []struct{ ms, total, rate uint64 }{{1, 500, 0}, {250, 1000, 4000}, {251, 1500, 4000}, {750, 1500, 1000}} {
		if got := m.rate(step.total, began.Add(time.Duration(step.ms)*time.Millisecond)); got != step.rate {
			t.Errorf("%+v: %d", step, got)
		}
	}
}

func TestOnlySeveralCostlyCollectionsInARowCount(t *testing.T) {
	var m costMeter
	for _, step := range []struct{ seconds, cycles, cost uint64 }{
		{1, 1, 0}, {3, 3, 0}, {4, 4, 1}, {9, 5, 1}, {9, 5, 1}, {14, 6, 1}, {19, 7, 5}, {21, 8, 2},
	} {
		if got := m.cost(float64(step.seconds), step.cycles); got != time.Duration(step.cost)*time.Second {
			t.Errorf("%+v: %v", step, got)
		}
	}
}

func TestAStartHasHeadroomUnlessTheOperatorHasSetIt(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	for variable, want := range map[string]int{"": startPercent, "50": 50} {
		t.Setenv("GOGC", variable)
		DeferCollection()
		if got := debug.SetGCPercent(50); got != want {
			t.Errorf("with GOGC=%q the collector has %d %%", variable, got)
		}
	}
}
