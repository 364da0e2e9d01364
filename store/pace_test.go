package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// layers writes tables that overlap, beside the test, and counts them.
func (s *Store) layers(t *testing.T, n int) *atomic.Int64 {
	var written atomic.Int64
	go func() {
		for i := range n {
			s.set(t, "a", fmt.Sprint(i), "z", fmt.Sprint(i))
			if err := s.DB.Flush(); err != nil {
				t.Error(err)
			}
			written.Add(1)
		}
	}()
	return &written
}

// TestWritesGoOnBesideADamagedTable, though nothing that overlaps it can be compacted; also after a restart.
func TestWritesGoOnBesideADamagedTable(t *testing.T) {
	const layers = 4 * depthMax
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	must(t, s.DB.Flush())
	s.set(t, "m", "a value in a table of its own")
	must(t, errors.Join(s.DB.Flush(), s.Close()))
	flip(t, fs, slices.Max(filesOf(t, fs, ".sst")), 1, 1)
	for range 2 {
		s = openAt(t, fs)
		written := s.layers(t, layers)
		until(t, "everything is written", func() bool { return written.Load() == layers })
		s.want(t, "a", fmt.Sprint(layers-1))
		until(t, "a compaction has met the damage", func() bool { return errors.Is(s.Stuck(), ErrDamaged) })
		must(t, s.Close())
	}
}

// TestCommitsWaitForCompactions that are behind, or reads would get slower without end. If these hang, the node is no longer ready.
func TestCommitsWaitForCompactions(t *testing.T) {
	const layers = 4 * depthMax
	var slow sync.RWMutex
	s := openAt(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
			slow.RLock()
			defer slow.RUnlock()
		}
		return nil
	})))
	slow.Lock()
	for i := 0; !s.compactionsLag(); i++ {
		b := s.NewBatch()
		b.Set([]byte("a"), fmt.Append(nil, i))
		b.Set([]byte("z"), nil)
		s.CommitLazily(b)
		must(t, s.DB.Flush())
	}
	until(t, "commits are held back", func() bool {
		free := s.mu.TryLock()
		if free {
			s.mu.Unlock()
		}
		return !free
	})
	written := s.layers(t, layers)
	func() {
		defer slow.Unlock()
		until(t, "the wait counts as a stall", func() bool { return s.Stalled() > 0 })
	}()
	until(t, "everything is written", func() bool { return written.Load() == layers })
	must(t, s.Close())
}
