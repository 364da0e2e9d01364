package stats

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// Interval is how often numbers are sampled.
const Interval = 5 * time.Second

const intervalMs = int64(Interval / time.Millisecond)

// Every sample is kept for detailMs. Older ones are thinned to one per coarseMs and kept for a day.
const (
	detailMs = 600_000
	coarseMs = 60_000
	dayMs    = 86_400_000
)

// samplesMax bounds the samples that all series of a table keep together, roughly: with many series each keeps fewer,
// but always the two that a rate needs.
const samplesMax = 400_000

// Table holds the time series of many objects of one kind. It is safe for concurrent use.
type Table[K comparable] struct {
	long     bool // keep a day
	fromZero bool // see NewCounterTable

	mu     sync.Mutex // guards what follows
	series map[K]*series
	round  uint64
	nowMs  int64   // of the newest samples
	latest []int64 // the values that were copied last
}

// NewTable makes a table. A long one keeps a day of history, others ten minutes.
func NewTable[K comparable](long bool) *Table[K] {
	return &Table[K]{long: long, series: map[K]*series{}}
}

// NewCounterTable makes a table for counters that are sampled from their first use on. A new one was 0 in the round before, so it has a rate at once.
func NewCounterTable[K comparable](long bool) *Table[K] {
	t := NewTable[K](long)
	t.fromZero = true
	return t
}

// series holds the samples of one object, oldest first. A stretch without change is two samples: its first and its last.
type series struct {
	older packedRows
	rows  []row  // the newest two, which most questions are about
	round uint64 // in which it was last sampled
	cut   bool   // older samples were dropped
}

func (s *series) add(r row) {
	if len(s.rows) == 2 {
		s.older.push(s.rows[0])
		s.rows = slices.Delete(s.rows, 0, 1)
	}
	s.rows = append(s.rows, r)
}

// row is the values of an object at one time.
type row struct {
	ms     int64
	values []int64 // never changed, since rows share them
}

// Sample records the values of all objects at one time. each calls record once per object; the slice is borrowed. Objects that it omits are forgotten.
func (t *Table[K]) Sample(nowMs int64, each func(record func(key K, values []int64))) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.round++
	before := t.nowMs
	t.nowMs = nowMs
	keep := max(samplesMax/max(len(t.series), 1), 2)
	each(func(key K, values []int64) {
		s := t.series[key]
		if s == nil {
			s = &series{}
			t.series[key] = s
			if t.fromZero && t.round > 1 {
				s.rows = []row{{before, make([]int64, len(values))}}
			}
		}
		s.round = t.round
		t.push(s, values)
		t.trim(s, nowMs, keep)
	})
	maps.DeleteFunc(t.series, func(_ K, s *series) bool { return s.round != t.round })
}

// push adds a sample. It shares its values with the previous sample, or with the previous object, if they are equal: idle objects are alike.
func (t *Table[K]) push(s *series, values []int64) {
	n := len(s.rows)
	switch {
	case n == 0 || !slices.Equal(s.rows[n-1].values, values):
		if !slices.Equal(t.latest, values) {
			t.latest = slices.Clone(values)
		}
		s.add(row{t.nowMs, t.latest})
	case endsUnchanged(s.rows):
		s.rows[n-1].ms = t.nowMs
	default:
		s.add(row{t.nowMs, s.rows[n-1].values})
	}
}

func endsUnchanged(rows []row) bool {
	n := len(rows)
	return n >= 2 && slices.Equal(rows[n-1].values, rows[n-2].values)
}

// trim drops samples that are too old, and thins the older ones of a long series to one a minute.
func (t *Table[K]) trim(s *series, now int64, keep int) {
	oldest := now - detailMs - intervalMs
	if t.long {
		s.older.thin(oldest)
		oldest = now - dayMs
	}
	if s.older.trim(oldest, s.rows[0].ms, keep-len(s.rows)) {
		s.cut = true
	}
}

// Cut records that an object is older than its samples, so that its earlier values are not taken for 0.
func (t *Table[K]) Cut(key K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.series[key]; s != nil {
		s.cut = true
	}
}

// View is a snapshot of the history of one object.
type View struct {
	older packedRows
	rows  []row
	now   int64 // time of the table's last sample
	cut   bool  // older samples were dropped
}

// View returns the history of an object, an empty one if there is none.
func (t *Table[K]) View(key K) View {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.borrow(key)
	v.older.bytes, v.rows = slices.Clone(v.older.bytes), slices.Clone(v.rows)
	return v
}

// Read calls f with a function that returns histories, all as of one moment. They are borrowed until f returns, and sampling is blocked until then.
func (t *Table[K]) Read(f func(view func(K) View)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(t.borrow)
}

// borrow returns a View that is valid while the table is locked.
func (t *Table[K]) borrow(key K) View {
	if s := t.series[key]; s != nil {
		return View{older: s.older, rows: s.rows, now: t.nowMs, cut: s.cut}
	}
	return View{now: t.nowMs}
}

// Empty reports whether there are no samples.
func (v View) Empty() bool { return len(v.rows) == 0 }

// Last is the time of the newest sample, in milliseconds; 0 if there is none.
func (v View) Last() int64 {
	if v.Empty() {
		return 0
	}
	return v.rows[len(v.rows)-1].ms
}

// IdleSince returns when the values were last seen to change.
func (v View) IdleSince() int64 {
	if endsUnchanged(v.rows) {
		return v.rows[len(v.rows)-2].ms
	}
	return v.Last()
}

// Newest returns number i of the newest sample; 0 if there is none.
func (v View) Newest(i int) int64 {
	if v.Empty() {
		return 0
	}
	return v.rows[len(v.rows)-1].values[i]
}

// column returns number i of all samples, oldest first.
func (v View) column(i int) []Sample {
	list := v.older.appendColumn(make([]Sample, 0, int(v.older.count)+len(v.rows)), i)
	for _, r := range v.rows {
		list = append(list, Sample{Value: r.values[i], Time: r.ms})
	}
	return list
}

// valueAt returns the number of a column as it was at a time; ok is false if that is not known.
func valueAt(column []Sample, ms int64) (value int64, ok bool) {
	at, exact := slices.BinarySearchFunc(column, ms, func(s Sample, ms int64) int { return cmp.Compare(s.Time, ms) })
	if !exact {
		at--
	}
	if at < 0 {
		return 0, false
	}
	return column[at].Value, true
}

// Rate returns the change of number i per second, as of the newest sample.
func (v View) Rate(i int) float64 {
	n := len(v.rows)
	if n < 2 {
		return 0
	}
	previous, last := v.rows[n-2], v.rows[n-1]
	span := last.ms - previous.ms
	if span <= 0 {
		return 0
	}
	return float64(last.values[i]-previous.values[i]) * 1000 / float64(span)
}

// Sample is a number at a time.
type Sample struct {
	Value int64 `json:"sample"`
	Time  int64 `json:"timestamp"` // milliseconds
}

// samplesGiven is the most samples in one result. samplesMade is the most if it must be padded with times before the first sample: a day at
// one per minute.
const samplesGiven, samplesMade = 10_000, 1_500

// Samples returns number i at every step over the last age, newest first, so that a chart gets as many points as it asked for. Before the
// object existed the value is 0, as in RabbitMQ; where the history was only truncated, it is the oldest known value.
func (v View) Samples(i int, age, step time.Duration) []Sample {
	list := []Sample{}
	stepMs := step.Milliseconds()
	if stepMs <= 0 || v.now == 0 {
		return list
	}
	column, end := v.column(i), v.now/stepMs*stepMs
	for ms := end; ms >= end-age.Milliseconds() && len(list) < samplesGiven; ms -= stepMs {
		value, known := valueAt(column, ms+intervalMs-1) // samples are taken once per interval, but not at round times
		if !known && len(list) >= samplesMade {
			break
		}
		if !known && v.cut {
			value = column[0].Value
		}
		list = append(list, Sample{Value: value, Time: ms})
	}
	return list
}
