package queue

import (
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// reading is the session that reads the streams of these tests.
var reading = SessionKey{1, 1}

// streamOf has a stream with count messages in one entry. Their filter values are their offsets if tagged is set; else they are one run.
func streamOf(t *testing.T, at format.Version, count int, tagged bool) *world {
	w := newWorld(t)
	w.do(reading, &Raise{Format: at}, declare(1, func(c *Config) { c.Type = Stream }))
	var b Batch
	m := plain("m")
	for n := range count {
		if tagged {
			m.Flags, m.Filter = message.FlagFilter, []byte(strconv.Itoa(n))
		}
		b.Publish(1, 0, []ID{1}, &m)
	}
	w.apply(batchOf(reading, 0, &b))
	return w
}

// readerFrom attaches a consumer at an offset, with some offsets as its filters.
func readerFrom(consumer uint32, offset int64, filters ...int) *Attach {
	a := &Attach{Queue: 1, Consumer: consumer, Window: 1 << 20, From: StreamOffset{Kind: OffsetAbsolute, Value: offset}}
	for _, n := range filters {
		a.Filters = append(a.Filters, FilterHash([]byte(strconv.Itoa(n))))
	}
	return a
}

// offsetsFor returns the offsets that are delivered to a consumer.
func offsetsFor(consumer uint32, effects []Effect) (offsets []uint64) {
	for i := range effects {
		if e := &effects[i]; e.Kind == Deliver && e.Consumer == consumer {
			for n := range uint64(e.Count) {
				offsets = append(offsets, e.Ready+n)
			}
		}
	}
	return offsets
}

// TestResentMessagesKeepTheirOffsets, as after a change of leader: in both formats, and across the upgrade.
func TestResentMessagesKeepTheirOffsets(t *testing.T) {
	for _, formats := range [][2]format.Version{{format.V2, format.V2}, {format.V2, format.V3}, {format.V3, format.V3}} {
		for _, tagged := range []bool{false, true} {
			w := streamOf(t, formats[0], 1000, tagged)
			sent := offsetsFor(1, w.do(reading, readerFrom(1, 5), readerFrom(2, 0), &Detach{Consumer: 2}))
			w.do(reading, &Raise{Format: formats[1]})
			w.set = restored(t, snapshot(t, w.set), w.account)
			if again := offsetsFor(1, w.set.Resume(reading, []Seen{{Consumer: 1, Number: 2}}, nil)); !slices.Equal(again, sent[2:]) {
				t.Errorf("formats %v, tagged %v: the offsets from 7 on are resent as %v", formats, tagged, again)
			}
		}
	}
}

// TestTheUpgradeRevivesNothingThatRetentionHasDropped from a reader's unacked messages: the log may no longer have it.
func TestTheUpgradeRevivesNothingThatRetentionHasDropped(t *testing.T) {
	w := streamOf(t, format.V2, 3, false)
	w.do(reading, readerFrom(1, 0))
	w.beginSegment(1)
	w.do(reading, &Raise{Format: format.V3})
	if again := offsetsFor(1, w.set.Resume(reading, []Seen{{Consumer: 1}}, nil)); !slices.Equal(again, []uint64{3}) {
		t.Errorf("the offsets %v are resent", again)
	}
}

// beginSegment limits the size of the stream, and publishes a message to a new segment.
func (w *world) beginSegment(maxBytes int64) {
	config, _ := w.set.Config(1)
	config.SegmentBytes, config.MaxLengthBytes = 1, maxBytes
	var b Batch
	b.Add(&Configure{Queue: 1, Config: config})
	b.Publish(1, 0, []ID{1}, new(plain("m")))
	w.apply(batchOf(reading, 0, &b))
}

// TestTheLargestSizeLimitDropsNothing, although the open segment is added to it.
func TestTheLargestSizeLimitDropsNothing(t *testing.T) {
	w := streamOf(t, format.V3, 1, false)
	w.beginSegment(math.MaxInt64)
	if got := offsetsFor(1, w.do(reading, readerFrom(1, 0))); len(got) != 2 {
		t.Errorf("the offsets %v are left", got)
	}
}

// TestAReaderGoesOnAfterALongScan by itself, also on a member that begins with a snapshot.
func TestAReaderGoesOnAfterALongScan(t *testing.T) {
	w := streamOf(t, format.V3, scanMax+2, true)
	if offsetsFor(1, w.do(reading, readerFrom(1, 0, scanMax+1))) != nil {
		t.Fatal("the scan is not interrupted")
	}
	if w.set = restored(t, snapshot(t, w.set), w.account); !w.set.queues[1].scanning {
		t.Error("the snapshot lacks the scan")
	}
	if w.now++; offsetsFor(1, w.do(reading, &Tick{})) == nil {
		t.Error("the scan does not go on")
	}
}

// TestALongScanHoldsUpNoOtherReader, with a filter or without. In the first format it must: members of that release compute so.
func TestALongScanHoldsUpNoOtherReader(t *testing.T) {
	const last = 3*scanMax + 10
	for at, want := range map[format.Version]int{format.V2: 0, format.V3: 1} {
		w := streamOf(t, at, last+1, true)
		effects := w.do(reading, readerFrom(1, 0, last), readerFrom(2, last), readerFrom(3, last-100, last))
		if a, b, c := offsetsFor(1, effects), offsetsFor(2, effects), offsetsFor(3, effects); a != nil || len(b) != want || len(c) != want {
			t.Errorf("format %d: the scanning reader has %v, the others %v and %v", at, a, b, c)
		}
		if q := w.set.queues[1]; !q.scanning {
			t.Errorf("format %d: the scan is forgotten", at)
		}
		if w.now++; offsetsFor(1, w.do(reading, &Tick{})) == nil || w.set.queues[1].scanning {
			t.Errorf("format %d: the scan does not end", at)
		}
	}
}

// TestALateTickPausesNoScan, unless retention is overdue: that waits for a policy that may have changed.
func TestALateTickPausesNoScan(t *testing.T) {
	for maxAge, goesOn := range map[int64]bool{None: true, 60_000: true, 100: false} {
		w := streamOf(t, format.V3, scanMax+2, true)
		w.beginSegment(None)
		config, _ := w.set.Config(1)
		config.MaxAgeMs = maxAge
		w.do(reading, &Configure{Queue: 1, Config: config}, &Configured{Revision: 1}, readerFrom(1, 0, scanMax+1))
		w.now += 2 * lateMs
		got := offsetsFor(1, w.do(reading, &Tick{}))
		if first := w.set.queues[1].stream.First(); (got != nil) != goesOn || first != 0 {
			t.Errorf("max-age %d: the reader has %v, and the stream begins at %d", maxAge, got, first)
		}
	}
}
