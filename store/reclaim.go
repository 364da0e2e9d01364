package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/keys"
)

// reclaimer gives the space of removed entries back to the file system.
//
// Pebble compacts by the size of its tables. With messages beside them in blob files, tables are tiny, and what removes an
// entry may rest above the entry for long: measured, four times what is alive lay on the disk. So when too much does, the
// keys in question are compacted at once. That moves keys, not messages; blob files that are garbage in part are then
// rewritten by Pebble itself.
type reclaimer struct {
	wishes chan struct{} // one place
	flush  chan struct{} // one place: see flushIfDue
	needed atomic.Int64  // bytes, as was told last
	tidy   atomic.Bool   // nothing was removed since FreeSpace
	urgent atomic.Bool   // the wish is that of FreeSpace
	room   uint64        // bytes that copies leave free on the disk
	asked  *logFile      // the last that a flush was asked for; owner: Store.sync
	tried  time.Time     // when it last compacted in spite of damage; owner: Store.reclaim
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup
}

const (
	// reclaimShare and reclaimLeast are how much more than is needed may lie on the disk, beside the write-ahead log.
	reclaimShare = 16
	reclaimLeast = 32 << 20
	// stuckPause is how long it rests after damage has been in the way: most likely it still is.
	stuckPause = time.Minute
)

// newReclaimer leaves room for a new log, a flushed memtable, and a blob file that is written anew.
func newReclaimer(memTableBytes uint64) *reclaimer {
	r := &reclaimer{wishes: make(chan struct{}, 1), flush: make(chan struct{}, 1), room: 2*memTableBytes + fileBytes}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Reclaim tells that entries were removed, and the bytes that those of the whole directory still take. It does not wait.
func (s *Store) Reclaim(needed int64) {
	s.reclaimer.needed.Store(needed)
	s.reclaimer.tidy.Store(false)
	s.reclaimer.wish()
}

// FreeSpace has the space of all that was removed given back, however little, also of what an earlier process has left. It does not wait.
func (s *Store) FreeSpace() {
	if r := s.reclaimer; s.mayCompact(s.free()) && !r.tidy.Swap(true) {
		r.urgent.Store(true)
		r.wish()
	}
}

func (r *reclaimer) wish() {
	select {
	case r.wishes <- struct{}{}:
	default: // it is at work; there will be another wish
	}
}

// MakeRoom reports whether the disk has room for a copy of some megabytes, whose original is freed only by a compaction. Where room gets short, it
// compacts first, and waits for that.
func (s *Store) MakeRoom() bool {
	if free := s.free(); free < 2*s.reclaimer.room && s.Stuck() == nil && s.mayCompact(free) {
		s.maintained(s.compact())
	}
	return s.free() >= s.reclaimer.room
}

// Spare is how many bytes the disk has left beyond what the store needs to go on. It does not wait.
func (s *Store) Spare() uint64 { return max(s.free(), s.reclaimer.room) - s.reclaimer.room }

// free is how many bytes the disk has left; very many if it does not tell.
func (s *Store) free() uint64 {
	usage, err := s.disk.GetDiskUsage(s.dir)
	if err != nil {
		return math.MaxUint64
	}
	return usage.AvailBytes
}

// mayCompact reports whether a compaction fits into so many bytes: it flushes the memtable, begins a log, and may write all tables anew.
func (s *Store) mayCompact(free uint64) bool {
	m := s.DB.Metrics()
	return free > m.Table.Local.LiveSize+m.WAL.Size+s.reclaimer.room/2
}

// Pebble doubles each memtable that gets full, so that at any rate two of the largest are in memory after a while. One that is flushed
// earlier keeps its size. It is flushed once it has flushLeast bytes and those of flushTime, so it grows with the rate; and a part of
// what is stored, so that a backlog does not lie in very many files.
const (
	flushLeast = 3 << 20
	flushTime  = 150 * time.Millisecond
	flushShare = 64
)

// flushIfDue has the memtable flushed if it holds enough. Its log is as large, and as old. Tables that cannot be compacted are to be few.
func (s *Store) flushIfDue() {
	r, log := s.reclaimer, s.disk.log.Load()
	if log == r.asked || s.Stuck() != nil || log.end.Load() < max(flushLeast, r.needed.Load()/flushShare) || s.disk.now().Sub(log.began) < flushTime {
		return
	}
	r.asked = log
	select {
	case r.flush <- struct{}{}:
	default: // it is about to
	}
}

// reclaim carries out wishes until the store is closed.
func (s *Store) reclaim() {
	for {
		var err error
		select {
		case <-s.reclaimer.ctx.Done():
			return
		case <-s.reclaimer.flush:
			_, err = s.DB.AsyncFlush()
		case <-s.reclaimer.wishes:
			err = s.compactIfDue()
		}
		s.maintained(err)
	}
}

// maintained ends the process if a flush or a compaction could not write.
func (s *Store) maintained(err error) {
	switch {
	case err == nil, errors.Is(Explain(err), ErrDamaged): // what is damaged was named where it was met
	case errors.Is(err, context.Canceled), errors.Is(err, pebble.ErrClosed), errors.Is(err, pebble.ErrCancelledCompaction):
	default:
		s.failure.happened(fmt.Errorf("maintaining the data directory failed: %w", err))
	}
}

func (s *Store) compactIfDue() error {
	if now := s.disk.now(); s.Stuck() != nil {
		if now.Sub(s.reclaimer.tried) < stuckPause {
			return nil
		}
		s.reclaimer.tried = now
	}
	// A compaction begins with a flush, which writes what was about to be removed. So only what it can free counts: not logs that are kept
	// for reuse, nor files that are on their way out.
	m, needed := s.DB.Metrics(), s.reclaimer.needed.Load()
	if !s.reclaimer.urgent.Swap(false) && int64(m.Table.Local.LiveSize+m.BlobFiles.LiveSize) < needed+needed/reclaimShare+reclaimLeast {
		return nil
	}
	return s.compact()
}

func (s *Store) compact() error {
	from, to := keys.Groups()
	return s.DB.Compact(s.reclaimer.ctx, from, to, false)
}

func (r *reclaimer) close() {
	r.cancel()
	r.done.Wait()
}
