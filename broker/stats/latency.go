package stats

import (
	"slices"
	"sync/atomic"
	"time"
)

// LatencyLimits are the upper bounds of the buckets of Latencies. Longer times go into one more bucket.
var LatencyLimits = [...]time.Duration{
	100 * time.Microsecond, 200 * time.Microsecond, 500 * time.Microsecond, time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond,
	10 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second,
}

// LatencyBuckets is how many buckets there are.
const LatencyBuckets = len(LatencyLimits) + 1

// Latencies is a histogram of durations. It is safe for concurrent use, and the zero value is ready for use.
type Latencies struct {
	buckets [LatencyBuckets]atomic.Uint64
	sum     atomic.Int64
}

// Note records one duration.
func (l *Latencies) Note(took time.Duration) {
	at, _ := slices.BinarySearch(LatencyLimits[:], took)
	l.buckets[at].Add(1)
	l.sum.Add(int64(took))
}

// Load returns the count in each bucket, and the sum of the durations.
func (l *Latencies) Load() (buckets [LatencyBuckets]int64, sum time.Duration) {
	for i := range buckets {
		buckets[i] = int64(l.buckets[i].Load())
	}
	return buckets, time.Duration(l.sum.Load())
}

// Quantile estimates the quantile part by interpolating within its bucket. ok is false if the histogram is empty.
func Quantile(buckets *[LatencyBuckets]int64, part float64) (took time.Duration, ok bool) {
	all := int64(0)
	for _, n := range buckets {
		all += n
	}
	if all == 0 {
		return 0, false
	}
	wanted, least := part*float64(all), time.Duration(0)
	for i, n := range buckets[:len(LatencyLimits)] {
		if wanted <= float64(n) {
			return least + time.Duration(float64(LatencyLimits[i]-least)*wanted/float64(n)), true
		}
		wanted, least = wanted-float64(n), LatencyLimits[i]
	}
	return least, true
}
