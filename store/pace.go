package store

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble stalls writes while too many flushed tables await compaction. If a damaged table made compactions fail, it would stall them for
// ever. So Pebble's limit is set out of reach, and the store enforces its own for as long as compactions work.
const (
	// depthMax is how many tables of level 0 may overlap before commits wait.
	depthMax = 12
	// depthPause is the polling interval while commits wait.
	depthPause = 5 * time.Millisecond
)

// pacer signals when commits may have to wait for compactions.
type pacer struct {
	flushed chan struct{}         // capacity 1
	stuck   atomic.Pointer[error] // the damage that a compaction has met
}

func newPacer() *pacer { return &pacer{flushed: make(chan struct{}, 1)} }

// listen subscribes to the ends of flushes and compactions.
func (p *pacer) listen(l *pebble.EventListener) {
	l.FlushEnd = func(pebble.FlushInfo) { signal(p.flushed) }
	l.CompactionEnd = func(info pebble.CompactionInfo) {
		if err := Explain(info.Err); errors.Is(err, ErrDamaged) {
			p.stuck.Store(&err)
		}
	}
}

// Stuck returns the damage that compactions have met since the directory was opened, or nil. Data deleted near the damage stays on the disk.
func (s *Store) Stuck() error {
	if err := s.pacer.stuck.Load(); err != nil {
		return *err
	}
	return nil
}

// pace blocks commits while compactions lag. After each flush it adjusts the cache, and the list of needed logs. It runs until the store is closed.
func (s *Store) pace() {
	for {
		select {
		case <-s.reclaimer.ctx.Done():
			return
		case <-s.pacer.flushed:
		}
		s.cache.adjust(s.DB.Metrics())
		s.forgetFlushedLogs()
		if s.compactionsLag() {
			s.mu.Lock()
			for !s.closed && s.compactionsLag() {
				time.Sleep(depthPause)
			}
			s.mu.Unlock()
		}
	}
}

func (s *Store) compactionsLag() bool {
	return s.Stuck() == nil && s.DB.Metrics().Levels[0].Sublevels > depthMax
}
