package group

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

func liveHeap() int {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// fillUnevenly publishes 1,000 messages for each burst. Neighbours differ in length, so each is an effect of its own.
func (w *world) fillUnevenly(id uint64, bursts int) {
	for range bursts {
		w.publish(0, id, strings.Fields(strings.Repeat("a bb ", 500))...)
	}
	w.said()
}

// TestAGroupKeepsNoMemoryOfABacklog, however that has left. It could keep the memory alarm raised with all queues empty.
func TestAGroupKeepsNoMemoryOfABacklog(t *testing.T) {
	for name, pass := range map[string]func(w *world, id uint64){
		"delivered at once": func(w *world, id uint64) {
			w.fillUnevenly(id, 60)
			w.propose(&queue.Attach{Queue: queue.ID(id), Consumer: 1, Channel: 1, Window: 1 << 30, Tag: "all"})
			for n := 0; n < 60_000; {
				n += len(w.said())
			}
			w.propose(&queue.Settle{Consumer: 1, To: queue.Everything})
		},
		"purged from many entries": func(w *world, id uint64) {
			for i := range 200_000 {
				if w.publish(0, id, "a"); i%100 == 0 {
					w.said()
				}
			}
			w.propose(&queue.Purge{Queue: queue.ID(id)})
		},
	} {
		w := newWorld(t)
		w.editor.Listen(func(c topology.Change) { w.group.Follow(c.Queues) })
		id, before := w.declare("q").ID, liveHeap()
		pass(w, id)
		w.said()
		if kept := liveHeap() - before; kept > 1<<20 || w.pinned() != 0 {
			t.Errorf("%s: %d bytes are kept, and %d are live", name, kept, w.pinned())
		}
	}
}

// TestALongRoundDeliversInSteps: every message once and in order, without gathering all effects first.
func TestALongRoundDeliversInSteps(t *testing.T) {
	const bursts, prefetch = 50, 1000
	w := newWorld(t)
	w.editor.Listen(func(c topology.Change) { w.group.Follow(c.Queues) })
	id, longest := w.declare("q").ID, 0
	w.fillUnevenly(id, bursts)
	w.onMachine(func(s *queue.Set) { // the next round has all these batches
		handle := s.Spill
		s.Spill = func(effects []queue.Effect) { longest = max(longest, len(effects)); handle(effects) }
		w.propose(&queue.Attach{Queue: queue.ID(id), Consumer: 1, Channel: 1, Window: 1 << 30, Prefetch: prefetch, Tag: "all"})
		for range bursts {
			w.propose(&queue.Settle{Consumer: 1, To: queue.Everything})
		}
	})
	said := w.said()
	for i, got := range said {
		if want := delivery(i+1, []string{"a", "bb"}[i%2], 1); got != want {
			t.Fatalf("%q, not %q", got, want)
		}
	}
	if len(said) != bursts*prefetch || longest == 0 || longest > queue.EffectsMax+prefetch {
		t.Errorf("%d deliveries, in steps of up to %d effects", len(said), longest)
	}
}

// heapAtEnd is a snapshot that measures the heap when it has been read.
type heapAtEnd struct {
	bytes.Buffer
	heap int
}

func (h *heapAtEnd) Read(p []byte) (int, error) {
	if h.Len() == 0 {
		h.heap = liveHeap()
	}
	return h.Buffer.Read(p)
}

// TestAMemberDoesNotHoldTwoStates when it is sent a snapshot. A node that returns to a full cluster has the memory for one.
func TestAMemberDoesNotHoldTwoStates(t *testing.T) {
	w := newWorld(t)
	w.editor.Listen(func(c topology.Change) { w.group.Follow(c.Queues) })
	id := w.declare("q").ID
	var sent heapAtEnd
	w.onMachine(func(s *queue.Set) { w.must(s.Snapshot(&sent)) })
	const bursts, bytesEach = 300, 2 // the least that the index takes for a message
	w.fillUnevenly(id, bursts)
	w.lead(false)
	var full int
	w.onMachine(func(*queue.Set) {
		full = liveHeap()
		w.must(w.host.machine.Restore(&sent))
	})
	if freed := full - sent.heap; freed < bursts*1000*bytesEach {
		t.Errorf("%d bytes of the old state were freed before the new one was decoded", freed)
	}
}
