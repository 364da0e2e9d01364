package queue

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// given notes whether the messages of deliveries have the flag, and gives their names.
func (w *world) given(effects []Effect, flagged map[string]bool) (names []string) {
	for _, e := range effects {
		if e.Kind == Deliver || e.Kind == Got {
			for _, name := range w.names(e.Index, e.Offset, e.Stride, e.Count) {
				flagged[name], names = e.Redelivered, append(names, name)
			}
		}
	}
	return names
}

// crash goes back to a snapshot, and starts without session 1.
func (w *world) crash(kept []byte) {
	live := map[uint64]int64{}
	w.set = restored(w.t, kept, w.account)
	w.set.Reckon(func(index uint64, bytes int64) { live[index] += bytes })
	w.live = live
	w.do(SessionKey{}, &Began{}, &Down{Node: 1, Last: 1, Lost: true})
}

// TestEarlyPublishesCostNoOtherMessageItsFlag, whether they overflow a length limit, or come when a consumer of another queue is overdue.
// The limit holds again with the next entry that is synced.
func TestEarlyPublishesCostNoOtherMessageItsFlag(t *testing.T) {
	const messages = 4 * EarlyMax
	w, key := newWorld(t), SessionKey{1, 1}
	w.do(key, &Raise{Format: format.V3}, declare(1, func(c *Config) { c.MaxLength = messages }),
		declare(2, func(c *Config) { c.Type, c.SingleActive = Quorum, true }))
	var synced, early Batch
	for i := range messages {
		synced.Publish(1, 0, []ID{1}, new(plain(fmt.Sprint("a", i, ":"))))
		synced.Publish(1, 0, []ID{2}, new(plain(fmt.Sprint("b", i, ":"))))
		if i%2 == 0 {
			early.PublishEarly(1, []ID{1}, new(plain(fmt.Sprint("c", i, ":"))))
		}
	}
	w.apply(batchOf(key, 0, &synced))
	before, after := map[string]bool{}, map[string]bool{}
	w.given(w.do(key, &Attach{Queue: 1, Consumer: 1, Prefetch: 1, Window: 1 << 30}, &SettleEarly{Consumer: 1, From: 1, To: 1},
		&Attach{Queue: 2, Consumer: 8, Prefetch: 1, Window: 1 << 30, TimeoutMs: 5}, &Attach{Queue: 2, Consumer: 9, Window: 1 << 30}), before)
	kept := snapshot(t, w.set)
	w.now += 10
	w.given(w.apply(batchOf(key, 0, &early)), before)
	w.given(w.do(key, &SettleEarly{Consumer: 1, From: 2, To: 2}), before)

	w.set = restored(t, snapshot(t, w.set), w.account)
	w.do(SessionKey{}, &Tick{})
	if c, _ := w.set.Counts(1); c.Ready != messages {
		t.Errorf("%d messages are ready under a limit of %d", c.Ready, messages)
	}

	w.crash(kept)
	names := w.given(w.do(SessionKey{1, 2}, &Attach{Queue: 1, Consumer: 1, Window: 1 << 30}, &Attach{Queue: 2, Consumer: 2, Window: 1 << 30}), after)
	if len(names) != 2*messages-1 {
		t.Errorf("%d messages are there", len(names))
	}
	for _, name := range names {
		if _, was := before[name]; was && !after[name] {
			t.Fatalf("%s comes again without the flag", name)
		}
	}
}

// TestWhatWasDeliveredAheadOfTheDiskIsFlagged: the log loses the entries in which each consumer has settled as much as it may. Meanwhile the
// consumer of another queue is overdue, and the next in line would get messages.
func TestWhatWasDeliveredAheadOfTheDiskIsFlagged(t *testing.T) {
	const messages = 4 * EarlyMax
	for seed := range uint64(12) {
		random, w, key := rand.New(rand.NewPCG(seed, 1)), newWorld(t), SessionKey{1, 1}
		w.do(key, &Raise{Format: format.V3}, declare(1, func(c *Config) { c.MaxPriority = 3 }),
			declare(2, func(c *Config) { c.Type, c.SingleActive = Quorum, true }))
		var b Batch
		for i := range messages {
			m := plain(fmt.Sprint("a", i, ":"))
			m.Priority = message.NoPriority
			if seed%2 == 1 {
				m.Priority = uint8(random.IntN(4))
			}
			b.Publish(1, 0, []ID{1}, &m)
			m = plain(fmt.Sprint("b", i, ":"))
			b.Publish(1, 0, []ID{2}, &m)
		}
		w.apply(batchOf(key, 0, &b))
		consumers, before := 1+uint32(seed%3), map[string]bool{}
		for c := range consumers {
			w.given(w.do(key, &Attach{Queue: 1, Consumer: 1 + c, Prefetch: 1 + c, Window: 1 << 30}, &SettleEarly{Consumer: 1 + c, From: 1, To: 1}), before)
		}
		w.given(w.do(key, &Attach{Queue: 2, Consumer: 8, Prefetch: 1, Window: 1 << 30, TimeoutMs: 5}, &Attach{Queue: 2, Consumer: 9, Window: 1 << 30}), before)

		kept := snapshot(t, w.set)
		for n := range uint64(EarlyMax) {
			for c := range consumers {
				w.now++
				w.given(w.do(key, &SettleEarly{Consumer: 1 + c, From: 2 + n, To: 2 + n}), before)
			}
		}
		w.crash(kept)

		after := map[string]bool{}
		names := w.given(w.do(SessionKey{1, 2}, &Attach{Queue: 1, Consumer: 1, Window: 1 << 30}, &Attach{Queue: 2, Consumer: 2, Window: 1 << 30}), after)
		if len(names) != 2*messages-int(consumers) {
			t.Errorf("seed %d: %d messages are there", seed, len(names))
		}
		for _, name := range names {
			if _, was := before[name]; was != after[name] {
				t.Fatalf("seed %d: %s was delivered: %v; it is flagged: %v", seed, name, was, after[name])
			}
		}
	}
}

// TestWhatWasFetchedAheadOfTheDiskIsFlagged, though the session held nothing when the log ended, and its channel was closed.
func TestWhatWasFetchedAheadOfTheDiskIsFlagged(t *testing.T) {
	const messages = 2 * EarlyMax
	w, key := newWorld(t), SessionKey{1, 1}
	w.do(key, declare(1, func(*Config) {}), declare(2, func(*Config) {}), declare(3, func(*Config) {}))
	w.do(key, &Get{Queue: 3, Early: true}, &Get{Queue: 1, Early: true}, &Get{Queue: 2}, &Leave{}, &Delete{Queue: 3})
	var b Batch
	for i := range messages {
		b.Publish(1, 0, []ID{1}, new(plain(fmt.Sprint("a", i, ":"))))
		b.Publish(1, 0, []ID{2}, new(plain(fmt.Sprint("b", i, ":"))))
	}
	w.apply(batchOf(key, 0, &b))
	kept, before, after := snapshot(t, w.set), map[string]bool{}, map[string]bool{}
	for n := range uint32(EarlyMax) {
		w.given(w.do(key, &Get{Queue: 1, Consumer: n, Early: true}), before)
	}
	w.crash(kept)
	names := w.given(w.do(SessionKey{1, 2}, &Attach{Queue: 1, Consumer: 1, Window: 1 << 30}, &Attach{Queue: 2, Consumer: 2, Window: 1 << 30}), after)
	if len(names) != 2*messages || len(before) != EarlyMax {
		t.Errorf("%d messages are there, and %d were fetched", len(names), len(before))
	}
	for _, name := range names {
		if _, was := before[name]; was != after[name] {
			t.Fatalf("%s was fetched: %v; it is flagged: %v", name, was, after[name])
		}
	}
}
