package budget

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"sync/atomic"
	"time"
)

// Go's collector runs when as much has been allocated as is live. A broker has little live data, and allocates for everything that passes
// through it: under load it would collect fifty times a second (docs/performance.md). So the collector's headroom grows with the allocation
// rate, within a share of the budget, and when idle it is less than Go's default.
const (
	// The target time between collections, as far as the headroom allows, is intervalFactor times the processor time of one, within these
	// bounds. With a thousand connections, scanning their stacks makes a collection ten times as costly as with one.
	intervalFactor = 30
	intervalLeast  = 250 * time.Millisecond
	intervalMost   = 2 * time.Second
	// collectorShare of the budget, and collectorMost, bound that headroom. Beyond collectorUsual it is given only for intervalFactor.
	collectorUsual = 32 << 20
	collectorShare = 8
	collectorMost  = 64 << 20
	// liveLeast is the minimum live heap that Go assumes.
	liveLeast = 4 << 20
	// sampleLeast is the shortest time over which the allocation rate is measured.
	sampleLeast = 100 * time.Millisecond
	// startPercent is the headroom until a Pacer has measured something. A start with little data needs no collection then.
	startPercent = 400
)

// DeferCollection gives the collector the headroom for a start, unless the variable GOGC is set. Initialising the libraries has used up
// most of Go's default, so it must be called before anything else.
func DeferCollection() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(startPercent)
	}
}

// heap holds what the collector's headroom depends on. Sizes are in bytes.
type heap struct {
	live      uint64
	scanned   uint64        // memory with pointers: it sets a collection's cost, unlike bodies and memtables
	perSecond uint64        // allocated
	cost      time.Duration // processor time of a collection
}

// gcPercent returns how much may be allocated until the collector runs, in percent of the live heap.
func (h heap) gcPercent(most uint64) int {
	allocatedIn := func(interval time.Duration) uint64 { return uint64(float64(h.perSecond) * interval.Seconds()) }
	earned := max(min(allocatedIn(intervalLeast), collectorUsual), allocatedIn(min(intervalFactor*h.cost, intervalMost)))
	room := max(min(earned, most), min(h.scanned, h.live)/2, h.live/4, liveLeast)
	return int(100 * room / max(h.live, liveLeast))
}

// meter measures how fast a total grows.
type meter struct {
	total, perSecond uint64
	at               time.Time
}

// rate returns the growth per second over the last period of at least sampleLeast.
func (m *meter) rate(total uint64, now time.Time) uint64 {
	if passed := now.Sub(m.at); passed >= sampleLeast {
		*m = meter{total, uint64(float64(total-m.total) / passed.Seconds()), now}
	}
	return m.perSecond
}

// costMeter measures the processor time of a collection.
type costMeter struct {
	seconds float64
	cycles  uint64
	recent  [3]time.Duration
}

// cost takes the totals, and returns the lowest recent cost: the runtime also counts the time in which other processes had the processor.
func (m *costMeter) cost(seconds float64, cycles uint64) time.Duration {
	if cycles > m.cycles {
		each := time.Duration((seconds - m.seconds) / float64(cycles-m.cycles) * float64(time.Second))
		*m = costMeter{seconds, cycles, [...]time.Duration{each, m.recent[0], m.recent[1]}}
	}
	return slices.Min(m.recent[:])
}

// Pacer adjusts the headroom of Go's collector, once a second and after each collection. Go takes it as a percentage of the live heap, which
// messages in flight can multiply from one collection to the next.
type Pacer struct {
	most      atomic.Uint64
	heapLimit atomic.Int64
	collected chan struct{} // closed after the next collection; owner: run
	stop      chan struct{}
	stopped   chan struct{}
}

// OpenPacer starts a Pacer, which does nothing if the variable GOGC is set.
func OpenPacer(budget uint64) *Pacer {
	c := &Pacer{stop: make(chan struct{}), stopped: make(chan struct{})}
	c.Limit(budget)
	if os.Getenv("GOGC") != "" {
		close(c.stopped)
		return c
	}
	c.collected = nextCollection()
	go c.run()
	return c
}

// Limit bounds the heap and its headroom by a new budget.
func (c *Pacer) Limit(budget uint64) {
	c.most.Store(uint64(share(budget, collectorShare, 0, collectorMost)))
	c.heapLimit.Store(heapLimit(budget))
}

func (c *Pacer) run() {
	defer close(c.stopped)
	usual := debug.SetGCPercent(startPercent)
	defer debug.SetGCPercent(usual)
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/scan/total:bytes"},
		{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples)
	set, allocated := startPercent, meter{total: samples[1].Value.Uint64(), at: time.Now()}
	var collections costMeter
	for tick := time.Tick(time.Second); c.await(tick); {
		metrics.Read(samples)
		rate := allocated.rate(samples[1].Value.Uint64(), time.Now())
		cost := collections.cost(samples[3].Value.Float64(), samples[4].Value.Uint64())
		want := heap{live: samples[0].Value.Uint64(), scanned: samples[2].Value.Uint64(), perSecond: rate, cost: cost}.gcPercent(c.most.Load())
		if want > set+set/8 || want < set-set/8 { // setting it briefly stops the world
			set = want
			debug.SetGCPercent(set)
		}
		keepHeadroom(c.heapLimit.Load())
	}
}

// await waits for a tick or the end of a collection. It returns false once the Pacer is closed.
func (c *Pacer) await(tick <-chan time.Time) bool {
	select {
	case <-c.stop:
		return false
	case <-c.collected:
		c.collected = nextCollection()
	case <-tick:
	}
	return true
}

// nextCollection returns a channel that is closed after the next garbage collection.
func nextCollection() chan struct{} {
	done := make(chan struct{})
	runtime.AddCleanup(new(*int), func(done chan struct{}) { close(done) }, done) // a pointer: smaller values may share their memory
	return done
}

// Close restores the collector's previous setting.
func (c *Pacer) Close() error {
	close(c.stop)
	<-c.stopped
	return nil
}
