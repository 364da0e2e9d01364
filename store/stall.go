package store

import (
	"sync/atomic"
	"time"
)

// stallWatch knows since when the disk owes a sync.
type stallWatch struct {
	waiting atomic.Int64 // commits
	since   atomic.Int64 // the first of them began to wait, or the last one ended: nanoseconds after opened
	opened  time.Time
	now     func() time.Time
}

func (w *stallWatch) elapsed() int64 { return int64(w.now().Sub(w.opened)) }

// begin notes a commit. One is noted at a time.
func (w *stallWatch) begin() {
	if w.waiting.Load() == 0 {
		w.since.Store(w.elapsed())
	}
	w.waiting.Add(1)
}

func (w *stallWatch) end() {
	w.since.Store(w.elapsed())
	w.waiting.Add(-1)
}

// Stalled tells for how long commits have waited without any of them getting to the disk, 0 if none waits. It waits for nobody.
func (s *Store) Stalled() time.Duration {
	if s.stall.waiting.Load() == 0 {
		return 0
	}
	return time.Duration(s.stall.elapsed() - s.stall.since.Load())
}
