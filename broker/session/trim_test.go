package session

import (
	"context"
	"math/bits"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/warrenmq/warren/broker/topology"
)

// heapKiB is a KiB of pointers and integers, which take half as much in a program of 32 bits.
const heapKiB = 1024 * bits.UintSize / 64

// TestAWriterGivesUpTheListsOfABurst, and still knows which groups have to answer for a message.
func TestAWriterGivesUpTheListsOfABurst(t *testing.T) {
	const clients, burst, open = 20, 5000, 3
	bursts := map[string]func(s *Session){
		"orders": func(s *Session) {
			s.writer.box.order(func(w *writer) {
				for range burst {
					w.box.order(func(*writer) {})
				}
			})
		},
		"confirms": func(s *Session) {
			s.writer.box.order(func(w *writer) {
				for n := range uint64(burst) {
					w.expect(1, n, []uint64{1, 2})
				}
				for n := range uint64(burst - open) {
					_, _ = w.channels[1].confirms.answer(1, n), w.channels[1].confirms.answer(2, n)
				}
			})
		},
	}
	for name, cause := range bursts {
		synctest.Test(t, func(t *testing.T) {
			n, before := newSilentNode(t), liveHeap()
			for range clients {
				n.pipe(0)
			}
			n.env.Registry.Each(cause)
			synctest.Wait()
			busy := (liveHeap() - before) / clients
			time.Sleep(2*idleTime + time.Second)
			if kept := (liveHeap() - before) / clients; busy < 200*heapKiB || kept > 50*heapKiB {
				t.Errorf("%s took %d bytes a connection, and keep %d", name, busy, kept)
			}
			n.env.Registry.Each(func(s *Session) {
				s.writer.box.order(func(w *writer) {
					if waiting := len(w.channels[1].confirms.need); name == "confirms" && waiting != open {
						t.Errorf("%d messages wait for their groups, want %d", waiting, open)
					}
				})
			})
			synctest.Wait()
		})
	}
}

// TestAnIdlePublisherKeepsNoOldCatalog, also without heartbeats.
func TestAnIdlePublisherKeepsNoOldCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.pipe(0).write(octetsOf(1, 1))
		synctest.Wait()
		old := weak.Make(n.editor.Catalog())
		if _, err := n.editor.PutVHost(context.Background(), "other", func(*topology.VHostRecord) {}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(idleTime + time.Second)
		if runtime.GC(); old.Value() != nil {
			t.Error("it is kept")
		}
	})
}
