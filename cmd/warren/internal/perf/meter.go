package perf

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// meter counts what some producers and consumers do.
type meter struct {
	sent, returned, confirmed, nacked, received atomic.Uint64

	mu       sync.Mutex // guards what follows
	delivery *hdrhistogram.Histogram
	confirm  *hdrhistogram.Histogram
}

// latencies makes a histogram of microseconds, up to an hour, to two digits.
func latencies() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, time.Hour.Microseconds(), 2)
}

// metersMost is the most meters there are; further connections share them. Summing up thousands would cost more than generating the load.
const metersMost = 64

func newMeters(connections int) (list []*meter) {
	for range min(connections, metersMost) {
		list = append(list, &meter{delivery: latencies(), confirm: latencies()})
	}
	return list
}

// meterOf returns the meter of connection number i. Consumers come first.
func (t *test) meterOf(i int) *meter { return t.meters[i%len(t.meters)] }

// record adds how long something took, in nanoseconds, to a histogram. The lock is held.
func record(h *hdrhistogram.Histogram, took int64) {
	_ = h.RecordValue(min(max(took/1000, 1), h.HighestTrackableValue())) // it is within the bounds
}

// counts are sums over all meters.
type counts struct {
	Sent      uint64 `json:"sent"`
	Returned  uint64 `json:"returned"`
	Confirmed uint64 `json:"confirmed"`
	Nacked    uint64 `json:"nacked"`
	Received  uint64 `json:"received"`
}

func (t *test) counted() (c counts) {
	for _, m := range t.meters {
		c.Sent += m.sent.Load()
		c.Returned += m.returned.Load()
		c.Confirmed += m.confirmed.Load()
		c.Nacked += m.nacked.Load()
		c.Received += m.received.Load()
	}
	return c
}

// since returns what was counted after an earlier moment.
func (c counts) since(before counts) counts {
	return counts{c.Sent - before.Sent, c.Returned - before.Returned, c.Confirmed - before.Confirmed, c.Nacked - before.Nacked, c.Received - before.Received}
}

// take merges what was recorded since the last call into the given histograms, and resets the meter's.
func (m *meter) take(delivery, confirm *hdrhistogram.Histogram) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delivery.Merge(m.delivery)
	confirm.Merge(m.confirm)
	m.delivery.Reset()
	m.confirm.Reset()
}

// latency is how long something took, in microseconds.
type latency struct {
	Min  int64 `json:"min"`
	P50  int64 `json:"median"`
	P75  int64 `json:"p75"`
	P95  int64 `json:"p95"`
	P99  int64 `json:"p99"`
	P999 int64 `json:"p999"`
	Max  int64 `json:"max"`
}

// latencyOf sums up a histogram; nil if nothing was recorded.
func latencyOf(h *hdrhistogram.Histogram) *latency {
	if h.TotalCount() == 0 {
		return nil
	}
	v := h.ValueAtPercentilesSlice([]float64{50, 75, 95, 99, 99.9})
	return &latency{h.Min(), v[0], v[1], v[2], v[3], v[4], h.Max()}
}
