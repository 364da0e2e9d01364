package queue

import (
	"bytes"
	"runtime"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// longestWrite is a writer that keeps only the length of that.
type longestWrite int

func (l *longestWrite) Write(p []byte) (int, error) {
	*l = max(*l, longestWrite(len(p)))
	return len(p), nil
}

// TestABacklogStaysSmallInEveryState: messages of different sizes are a run each, and all of a queue can change its state at once.
func TestABacklogStaysSmallInEveryState(t *testing.T) {
	const messages, bytesEach = 100_000, 24
	hold := &Attach{Queue: 1, Consumer: 1, Window: 1 << 31}
	back := []Command{hold, &Down{Node: 1, First: 1, Last: 1}}
	for name, c := range map[string]struct {
		config   func(*Config)
		commands []Command
		count    func(*queue) int64
	}{
		"ready":            {nil, nil, func(q *queue) int64 { return q.ready }},
		"unacked":          {nil, []Command{hold}, func(q *queue) int64 { return q.unacked }},
		"requeued":         {nil, back, func(q *queue) int64 { return q.returned.Count }},
		"requeued, quorum": {quorum, back, func(q *queue) int64 { return q.returned.Count }},
		"expired":          {func(c *Config) { c.DeadLetter, c.MessageTTLMs = true, 10 }, nil, func(q *queue) int64 { return int64(q.outbox.Len()) }},
	} {
		before, w := heapBytes(), newBench()
		w.commands(t, &Raise{Format: format.V3}, declare(1, c.config))
		for range messages / 1000 {
			w.apply(t, w.batch(SessionKey{1, 2}, burstOf(1000, true, 1)))
		}
		w.entry.Time += 100
		w.commands(t, c.commands...)
		w.effects = nil
		heap, data := heapBytes()-before, snapshot(t, w.set)
		var buffered longestWrite
		if err := w.set.Snapshot(&buffered); err != nil || heap > messages*bytesEach || len(data) > messages*bytesEach || int(buffered) > len(data)/2 {
			t.Errorf("%s: %d bytes of memory, a snapshot of %d, %d of them buffered; %v", name, heap, len(data), buffered, err)
		}
		read := restored(t, data, nil)
		if n := c.count(read.queues[1]); n != messages || !bytes.Equal(snapshot(t, read), data) || !slices.Equal(lettersOf(read), lettersOf(w.set)) {
			t.Errorf("%s: %d messages after a restart, or they are others", name, n)
		}
	}
}

func lettersOf(s *Set) (list []DeadLetter) {
	s.Outbox(1, 0, func(d DeadLetter) bool { list = append(list, d); return true })
	return list
}

// TestOneConfirmForMessagesOfDifferentSizes: it covers no refused message, and none of another batch.
func TestOneConfirmForMessagesOfDifferentSizes(t *testing.T) {
	w := newBench()
	w.commands(t, &Raise{Format: format.V3}, declare(1, func(c *Config) { c.Overflow, c.MaxLengthBytes = RejectPublish, 100 }))
	number := uint64(0)
	sized := func(sizes ...int) oplog.Batch {
		return w.batch(SessionKey{1, 2}, func(b *Batch) {
			for _, size := range sizes {
				number++
				b.Publish(1, number, []ID{1}, &message.Message{Props: make([]byte, 2), Body: make([]byte, size)})
			}
		})
	}
	w.apply(t, sized(1, 2, 3, 200, 4, 5), sized(6, 7))
	answer := func(kind Kind, first uint64, count uint32) Effect {
		return Effect{Kind: kind, To: SessionKey{1, 2}, Channel: 1, Number: first, Count: count}
	}
	if !slices.Equal(w.effects, []Effect{answer(Confirm, 1, 3), answer(Refuse, 4, 1), answer(Confirm, 5, 2), answer(Confirm, 7, 2)}) {
		t.Errorf("%+v", w.effects)
	}
}

// TestManyShortLedgersArePacked: consumers with a usual prefetch count hold a large backlog between them.
func TestManyShortLedgersArePacked(t *testing.T) {
	const consumers, prefetch, bytesEach = 300, 1000, 50
	before, w := heapBytes(), newBench()
	w.commands(t, declare(1, nil))
	for i := range uint32(consumers) {
		w.apply(t, w.batch(SessionKey{1, 2}, burstOf(prefetch, true, 1)))
		w.commands(t, &Attach{Queue: 1, Consumer: i + 1, Prefetch: prefetch, Window: 1 << 31})
	}
	if heap := heapBytes() - before; heap > consumers*prefetch*bytesEach {
		t.Errorf("%d bytes a message", heap/(consumers*prefetch))
	}
	w.set = restored(t, snapshot(t, w.set), func(uint64, int64) {})
	if w.commands(t, &Down{Node: 1, First: 1, Last: 1}); w.set.unacked != 0 {
		t.Errorf("%d messages count as unacked without a consumer", w.set.unacked)
	}
}

// TestManyShortBacklogsArePacked, also on a member that has read a snapshot on the way.
func TestManyShortBacklogsArePacked(t *testing.T) {
	const queues, rounds, burst, bytesEach = 500, 10, 25, 8 << 10
	fill := func(restart bool) *Set {
		w := newBench()
		w.commands(t, &Raise{Format: format.V3})
		for id := range ID(queues) {
			w.commands(t, declare(id+1, nil))
		}
		for range rounds {
			for id := range ID(queues) {
				w.apply(t, w.batch(SessionKey{1, 2}, burstOf(burst, true, id+1)))
				w.commands(t, &Get{Queue: id + 1, Consumer: 1, NoAck: true})
			}
			if restart {
				w.set = restored(t, snapshot(t, w.set), func(uint64, int64) {})
			}
		}
		return w.set
	}
	var snapshots [2][]byte
	for i, restart := range []bool{false, true} {
		before, set := heapBytes(), fill(restart)
		if heap := heapBytes() - before; heap > queues*bytesEach {
			t.Errorf("restart %v: %d bytes a queue", restart, heap/queues)
		}
		snapshots[i] = snapshot(t, set)
	}
	if !bytes.Equal(snapshots[0], snapshots[1]) {
		t.Error("the members write different snapshots")
	}
}

// TestABacklogGrowsLittleWhenItLeavesItsLane: a broker that is filled to an alarm has little more memory or disk for that.
func TestABacklogGrowsLittleWhenItLeavesItsLane(t *testing.T) {
	for name, leave := range map[string]Command{
		"delivered":     &Attach{Queue: 1, Consumer: 1, Window: 1 << 31},
		"dead-lettered": &Configure{Queue: 1, Config: declare(1, func(c *Config) { c.DeadLetter, c.MaxLength = true, 1 }).Config},
	} {
		before, w := heapBytes(), newBench()
		w.commands(t, &Raise{Format: format.V3}, declare(1, nil))
		for range 500 {
			w.apply(t, w.batch(SessionKey{1, 2}, burstOf(1000, true, 1)))
		}
		w.effects = nil
		stored := len(snapshot(t, w.set))
		ready := heapBytes() - before
		w.commands(t, leave)
		w.effects = nil
		if now := heapBytes() - before; now > ready+ready/4 || w.set.queues[1].ready > 1 {
			t.Errorf("%s: %d bytes, and %d before; %d messages are still ready", name, now, ready, w.set.queues[1].ready)
		}
		if now := len(snapshot(t, w.set)); now > stored+stored/20 {
			t.Errorf("%s: a snapshot of %d bytes, and %d before", name, now, stored)
		}
	}
}
