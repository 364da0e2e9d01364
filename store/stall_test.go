package store

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestAStallIsMeasuredFromTheWriteThatWaits, not from the last before a pause.
func TestAStallIsMeasuredFromTheWriteThatWaits(t *testing.T) {
	var hang sync.RWMutex
	var seconds atomic.Int64
	s, err := Open("data", Options{
		now: func() time.Time { return time.Unix(seconds.Load(), 0) },
		FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData {
				hang.RLock()
				defer hang.RUnlock()
			}
			return nil
		})),
	})
	must(t, err)
	want := func(when string, stalled time.Duration) {
		t.Helper()
		if got := s.Stalled(); got != stalled {
			t.Errorf("%s: %v, want %v", when, got, stalled)
		}
	}
	s.set(t, "a", "before a pause")
	seconds.Add(100)
	want("nothing waits", 0)
	hang.Lock()
	var written sync.WaitGroup
	for range 2 {
		b := s.NewBatch()
		b.Set([]byte("a"), nil)
		written.Add(1)
		s.Commit(b, written.Done)
		seconds.Add(3)
	}
	want("two wait", 6*time.Second)
	hang.Unlock()
	written.Wait()
	want("they are written", 0)
	must(t, s.Close())
}
