package history

import (
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/stats"
)

// span is the age and the interval of the requested samples. The zero value requests none.
type span struct{ age, step time.Duration }

// Ages are the spans that a request asks for, by kind of statistic.
type Ages struct{ lengths, messages, data, node span }

// AgesOf parses the requested history from a query. Invalid parameters request no history.
func AgesOf(rawQuery string) Ages {
	query, _ := url.ParseQuery(rawQuery)
	return Ages{
		lengths: readSpan(query, "lengths"), messages: readSpan(query, "msg_rates"),
		data: readSpan(query, "data_rates"), node: readSpan(query, "node_stats"),
	}
}

// spanMax is the longest history that is kept.
const spanMax = 24 * time.Hour

// readSpan reads NAME_age and NAME_incr, in seconds; both are needed.
func readSpan(query url.Values, name string) span {
	age, err := strconv.ParseInt(query.Get(name+"_age"), 10, 64)
	step, err2 := strconv.ParseInt(query.Get(name+"_incr"), 10, 64)
	if err != nil || err2 != nil || age < 0 || step <= 0 {
		return span{}
	}
	age, step = min(age, math.MaxInt32), min(step, math.MaxInt32) // against overflow
	return span{min(time.Duration(age)*time.Second, spanMax), time.Duration(step) * time.Second}
}

// details returns the rate of a number, and its samples if requested. Several numbers are added up.
func details(v stats.View, s span, numbers ...int) api.Object {
	rate := 0.0
	for _, i := range numbers {
		rate += v.Rate(i)
	}
	o := api.Object{"rate": api.Float(rate)}
	if s.step == 0 {
		return o
	}
	samples := v.Samples(numbers[0], s.age, s.step)
	for _, i := range numbers[1:] {
		for at, more := range v.Samples(i, s.age, s.step) {
			samples[at].Value += more.Value
		}
	}
	o["samples"], o["avg_rate"], o["avg"] = samples, api.Float(0), api.Float(0)
	if n := len(samples); n > 0 {
		sum := int64(0)
		for _, sample := range samples {
			sum += sample.Value
		}
		o["avg"] = api.Float(float64(sum) / float64(n))
		if last, first := samples[0], samples[n-1]; last.Time > first.Time {
			o["avg_rate"] = api.Float(float64(last.Value-first.Value) * 1000 / float64(last.Time-first.Time))
		}
	}
	return o
}

// add adds a number and its details to an object. at has its indexes in the view.
func add(o api.Object, name string, n any, v stats.View, s span, at ...int) {
	o[name], o[name+detailsSuffix] = n, details(v, s, at...)
}

// addSampled adds the latest samples of numbers, which start at index base in the view.
func addSampled(o api.Object, names []string, v stats.View, s span, base int) {
	for i, name := range names {
		add(o, name, v.Newest(base+i), v, s, base+i)
	}
}

var lengthNames = []string{"messages_ready", "messages_unacknowledged", "messages"}

// published and delivered are sets of counters. A set is shown in full if any of its counters is non-zero.
var (
	published = []stats.Kind{stats.Publish, stats.Confirm, stats.ReturnUnroutable, stats.DropUnroutable}
	delivered = []stats.Kind{stats.Get, stats.GetNoAck, stats.GetEmpty, stats.Deliver, stats.DeliverNoAck, stats.Redeliver, stats.Ack}
	handed    = []stats.Kind{stats.Get, stats.GetNoAck, stats.Deliver, stats.DeliverNoAck}
	exchanged = []stats.Kind{stats.PublishIn, stats.PublishOut}
)

// messageStats returns the publish and delivery counts, with rates.
func messageStats(c stats.Counts, v stats.View, a Ages) api.Object {
	return messageStatsAt(c, v, 0, a, published, delivered)
}

// messageStatsAt returns sets of counters, which start at index base in the view.
func messageStatsAt(c stats.Counts, v stats.View, base int, a Ages, groups ...[]stats.Kind) api.Object {
	o := api.Object{}
	for _, kinds := range groups {
		any := uint64(0)
		for _, k := range kinds {
			any += c[k]
		}
		if any == 0 {
			continue
		}
		for _, k := range kinds {
			add(o, k.String(), c[k], v, a.messages, base+int(k))
		}
	}
	if _, shown := o[stats.Deliver.String()]; shown {
		sum, at := uint64(0), make([]int, len(handed))
		for i, k := range handed {
			sum += c[k]
			at[i] = base + int(k)
		}
		add(o, deliverGetField, sum, v, a.messages, at...)
	}
	return o
}

// Waits holds histograms of confirm latency by sample time. Each covers the interval since the previous sample.
type Waits map[int64]*[stats.LatencyBuckets]int64

// waitsOf returns the histograms sampled on this node.
func waitsOf(v stats.View, s span) Waits {
	w := Waits{}
	for bucket := range stats.LatencyBuckets {
		samples := v.Samples(bucket, s.age, s.step) // newest first
		for i := range samples[:max(len(samples)-1, 0)] {
			at := samples[i].Time
			if w[at] == nil {
				w[at] = &[stats.LatencyBuckets]int64{}
			}
			w[at][bucket] = samples[i].Value - samples[i+1].Value
		}
	}
	return w
}

// add merges the histograms of another node.
func (w Waits) add(more Waits) {
	for at, buckets := range more {
		if w[at] == nil {
			w[at] = buckets
			continue
		}
		for i, n := range buckets {
			w[at][i] += n
		}
	}
}

// Object returns the median and the 99th percentile of each interval in milliseconds, newest first. An interval without confirms has null.
func (w Waits) Object() api.Object {
	o := api.Object{}
	for name, part := range map[string]float64{"median": 0.5, "p99": 0.99} {
		list := make([]api.Object, 0, len(w))
		for _, at := range slices.Backward(slices.Sorted(maps.Keys(w))) {
			one := api.Object{"timestamp": at, "sample": nil}
			if took, ok := stats.Quantile(w[at], part); ok {
				one["sample"] = api.Float(float64(took) / float64(time.Millisecond))
			}
			list = append(list, one)
		}
		o[name+detailsSuffix] = api.Object{"samples": list}
	}
	return o
}
