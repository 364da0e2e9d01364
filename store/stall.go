package store

import (
	"sync/atomic"
	"time"
)

// stallWatch tracks how long commits wait.
type stallWatch struct {
	waiting atomic.Int64 // commits
	since   atomic.Int64 // when the first began to wait, or the last ended: nanoseconds after opened
	opened  time.Time
	now     func() time.Time
}

func (w *stallWatch) elapsed() int64 { return int64(w.now().Sub(w.opened)) }

// begin records a commit. Concurrent calls may each find that none waits, and set about the same time.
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

// Stalled returns how long commits have waited without any of them reaching the disk; 0 if none waits. It does not block.
func (s *Store) Stalled() time.Duration {
	if s.stall.waiting.Load() == 0 {
		return 0
	}
	return time.Duration(s.stall.elapsed() - s.stall.since.Load())
}
