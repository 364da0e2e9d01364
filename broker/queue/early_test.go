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
		if e.Kind == Deliver {
			for _, name := range w.names(e.Index, e.Offset, e.Stride, e.Count) {
				flagged[name], names = e.Redelivered, append(names, name)
			}
		}
	}
	return names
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

		kept, live := snapshot(t, w.set), map[uint64]int64{}
		for n := range uint64(EarlyMax) {
			for c := range consumers {
				w.now++
				w.given(w.do(key, &SettleEarly{Consumer: 1 + c, From: 2 + n, To: 2 + n}), before)
			}
		}
		w.set = restored(t, kept, w.account)
		w.set.Reckon(func(index uint64, bytes int64) { live[index] += bytes })
		w.live = live

		after := map[string]bool{}
		w.do(SessionKey{}, &Began{}, &Down{Node: 1, Last: 1, Lost: true})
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
