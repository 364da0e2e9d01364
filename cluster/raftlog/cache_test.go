package raftlog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

const largeEntry = 4 << 20

// withLargeEntry gives a machine whose first batch is four times its memory for entries, and is not in it. Each KiB has a letter of its own.
func withLargeEntry(t *testing.T) *notes {
	t.Helper()
	n := start(t, vfs.NewMem(), Options{CacheBytes: largeEntry / 4})
	t.Cleanup(n.stop)
	m := n.notes(1)
	var data strings.Builder
	for i := range largeEntry >> 10 {
		data.WriteString(strings.Repeat(string(rune('a'+i%26)), 1<<10))
	}
	propose(t, m.log, 1, 1, data.String())
	m.wait(1)
	propose(t, m.log, 1, 2, "small")
	m.wait(2)
	return m
}

// letterAt reads the KiB with that number of the large entry.
func (m *notes) letterAt(t *testing.T, kib int) (letter byte) {
	t.Helper()
	on(t, m.log, func() {
		data, err := m.log.Read(oplog.Span{Index: m.spans[0].Index, Offset: m.spans[0].Offset + uint32(kib)<<10, Length: 1 << 10})
		if err != nil || data[0] != data[len(data)-1] {
			t.Errorf("KiB %d is %q, %v", kib, data, err)
			return
		}
		letter = data[0]
	})
	return letter
}

// TestALargeEntryIsNotReadForEachMessage, though acknowledgements come in between and two consumers are at different places of it.
func TestALargeEntryIsNotReadForEachMessage(t *testing.T) {
	const turns, step = 256, 8
	m := withLargeEntry(t)
	for i := range turns {
		for _, kib := range []int{i * step, (turns + i) * step} {
			if got := m.letterAt(t, kib); got != byte('a'+kib%26) {
				t.Fatalf("KiB %d has %c", kib, got)
			}
		}
		propose(t, m.log, 1, uint64(3+i), "ack")
		m.wait(3 + i)
	}
	on(t, m.log, func() {
		a := m.log.(*member).applier
		if reads := a.progress.coldReads.Load(); reads > 20 || a.cache.size() > largeEntry/4 {
			t.Errorf("it was read %d times for %d messages, and %d bytes are in memory", reads, 2*turns, a.cache.size())
		}
	})
}

// TestAnExcerptIsRenewedWithItsEntry: it would be delivered as sealed with a key that is gone.
func TestAnExcerptIsRenewedWithItsEntry(t *testing.T) {
	m := withLargeEntry(t)
	m.letterAt(t, 0)
	on(t, m.log, func() {
		a, s := m.log.(*member).applier, m.spans[0]
		whole, err := a.entries.Bytes(s.Index)
		s.Length = 1 << 10
		if a.cache.replaceShort(cacheKey{}, s, whole, true); a.cache.short.bytes == 0 {
			t.Error("there is no short excerpt:", err)
		}
		if err := a.renewAll(s.Index, s.Index, &renewal{change: func(data []byte) bool { clear(data); return true }}); err != nil {
			t.Error(err)
		}
	})
	if got := m.letterAt(t, 1); got != 0 {
		t.Errorf("it still has %c", got)
	}
}

// TestAnIdleGroupReleasesItsLargeEntry when memory is short, and reads it from the disk afterwards.
func TestAnIdleGroupReleasesItsLargeEntry(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{CacheBytes: largeEntry / 4})
	defer n.stop()
	m := n.notes(1)
	propose(t, m.log, 1, 1, strings.Repeat("a", largeEntry))
	m.wait(1)
	n.host.FreeMemory()
	of, held := m.log.(*member), make(chan int, 2)
	on(t, m.log, func() { held <- of.applier.cache.size() })
	of.worker.call(func() { held <- of.log.bytes })
	if cached, recent := <-held, <-held; cached+recent > 0 {
		t.Errorf("%d bytes are cached, and %d kept for raft", cached, recent)
	}
	propose(t, m.log, 1, 2, "small")
	m.wait(2)
	if letter := m.letterAt(t, 7); letter != 'a' {
		t.Errorf("the entry has %q", letter)
	}
}

func (c *cache) size() int { return c.entries.bytes + c.short.bytes }

// TestManyBacklogsAreNotReadForEachMessage: consumers take turns, each in an entry of its own, and the cache holds a quarter of these.
func TestManyBacklogsAreNotReadForEachMessage(t *testing.T) {
	const consumers, messages, size, room = 32, 512, 256, 1 << 20
	body := func(consumer, message int) string { return fmt.Sprintf("%*d", size, consumer*messages+message) }
	n := start(t, vfs.NewMem(), Options{CacheBytes: room})
	t.Cleanup(n.stop)
	m := n.notes(1)
	for c := range consumers {
		var data strings.Builder
		for i := range messages {
			data.WriteString(body(c, i))
		}
		propose(t, m.log, 1, uint64(c+1), data.String())
		m.wait(c + 1)
	}
	on(t, m.log, func() {
		a := m.log.(*member).applier
		for i := range messages {
			for c, s := range m.spans {
				data, err := m.log.Read(oplog.Span{Index: s.Index, Offset: s.Offset + uint32(i*size), Length: size})
				if string(data) != body(c, i) || a.cache.size() > room {
					t.Errorf("message %d of consumer %d is %q, %v; %d bytes are in memory", i, c, data, err, a.cache.size())
					return
				}
			}
		}
		if reads := a.progress.coldReads.Load(); reads > consumers*messages/16 {
			t.Errorf("%d reads for %d messages", reads, consumers*messages)
		}
	})
}
