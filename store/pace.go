package store

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble stops writes while too many flushed tables wait for their compaction. If a damaged table makes that fail, it would stop them for
// ever. So Pebble's limit is out of reach, and the store keeps its own for as long as compactions work.
const (
	// depthMax is how many tables of level 0 may overlap before commits wait.
	depthMax = 12
	// depthPause is how often they look whether they may go on.
	depthPause = 5 * time.Millisecond
)

// pacer knows when commits may have to wait for compactions.
type pacer struct {
	flushed chan struct{}         // one place
	stuck   atomic.Pointer[error] // the damage that a compaction has met
}

func newPacer() *pacer { return &pacer{flushed: make(chan struct{}, 1)} }

// listen hears of flushes and compactions.
func (p *pacer) listen(l *pebble.EventListener) {
	l.FlushEnd = func(pebble.FlushInfo) {
		select {
		case p.flushed <- struct{}{}:
		default: // it is about to look
		}
	}
	l.CompactionEnd = func(info pebble.CompactionInfo) {
		if err := Explain(info.Err); errors.Is(err, ErrDamaged) {
			p.stuck.Store(&err)
		}
	}
}

// Stuck gives the damage that compactions have met since the directory was opened, nil if they have met none. What is removed around it stays on the disk.
func (s *Store) Stuck() error {
	if err := s.pacer.stuck.Load(); err != nil {
		return *err
	}
	return nil
}

// pace holds commits back while compactions are behind, until the store is closed.
func (s *Store) pace() {
	for {
		select {
		case <-s.reclaimer.ctx.Done():
			return
		case <-s.pacer.flushed:
		}
		if s.behind() {
			s.mu.Lock()
			for !s.closed && s.behind() {
				time.Sleep(depthPause)
			}
			s.mu.Unlock()
		}
	}
}

func (s *Store) behind() bool {
	return s.Stuck() == nil && s.DB.Metrics().Levels[0].Sublevels > depthMax
}
