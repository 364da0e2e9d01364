package budget

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// Go's collector runs when as much was allocated as lives. In a broker little lives, and for whatever passes through it memory is
// allocated: under load it would collect fifty times a second (docs/performance.md). So it gets more room the more is allocated,
// within a part of the budget, and at rest less than Go would give it.
const (
	// collections is how often in a second the collector is to run, as long as there is room.
	collections = 4
	// collectorShare of the budget, and collectorMost, bound that room.
	collectorShare = 8
	collectorMost  = 64 << 20
	// liveLeast is what Go takes for alive in any case.
	liveLeast = 4 << 20
)

// heap is what the collector's room depends on, in bytes.
type heap struct {
	live      uint64
	scanned   uint64 // what has pointers: a collection costs by that, not by bodies and memtables
	perSecond uint64 // allocated
}

// gcPercent is how much may be allocated until the collector runs, in percent of what lives.
func (h heap) gcPercent(most uint64) int {
	room := max(min(h.perSecond/collections, most), min(h.scanned, h.live)/2, h.live/4, liveLeast)
	return int(100 * room / max(h.live, liveLeast))
}

// Pacer gives Go's collector its room, once a second.
type Pacer struct {
	most    atomic.Uint64
	stop    chan struct{}
	stopped chan struct{}
}

// OpenPacer begins, unless the variable GOGC says what to do.
func OpenPacer(budget uint64) *Pacer {
	c := &Pacer{stop: make(chan struct{}), stopped: make(chan struct{})}
	c.Limit(budget)
	if os.Getenv("GOGC") != "" {
		close(c.stopped)
		return c
	}
	go c.run()
	return c
}

// Limit bounds the room by another budget.
func (c *Pacer) Limit(budget uint64) {
	c.most.Store(uint64(share(budget, collectorShare, 0, collectorMost)))
}

func (c *Pacer) run() {
	defer close(c.stopped)
	usual := debug.SetGCPercent(100)
	defer debug.SetGCPercent(usual)
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(samples)
	set, before := 100, samples[1].Value.Uint64()
	tick := time.Tick(time.Second)
	for {
		select {
		case <-c.stop:
			return
		case <-tick:
		}
		metrics.Read(samples)
		live, all := samples[0].Value.Uint64(), samples[1].Value.Uint64()
		want := heap{live: live, scanned: samples[2].Value.Uint64(), perSecond: all - before}.gcPercent(c.most.Load())
		before = all
		if want > set+set/8 || want < set-set/8 { // to set it stops everybody for a moment
			set = want
			debug.SetGCPercent(set)
		}
	}
}

// Close gives Go's collector its usual room.
func (c *Pacer) Close() error {
	close(c.stop)
	<-c.stopped
	return nil
}
