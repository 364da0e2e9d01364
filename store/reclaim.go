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

// reclaimer returns the space of removed entries to the file system.
//
// Pebble schedules compactions by table size. With messages in blob files, tables are tiny, and a tombstone may stay above its entry for a
// long time: disk usage was measured at four times the live data. So when there is too much garbage, the keys of groups are compacted
// immediately. That moves keys, not messages; Pebble itself then rewrites blob files that are partly garbage.
type reclaimer struct {
	requests chan struct{}           // capacity 1
	flush    chan struct{}           // capacity 1: see flushIfDue
	needed   atomic.Int64            // bytes, as last passed to Reclaim
	tidy     atomic.Bool             // nothing was removed since FreeSpace
	urgent   atomic.Bool             // the request comes from FreeSpace
	room     uint64                  // bytes that copying must leave free on the disk
	large    uint64                  // size from which Pebble may take over the memory of a batch
	pinned   atomic.Int64            // flushes until it refers to no such batch
	asked    atomic.Pointer[logFile] // the last log for which a flush was requested
	tried    time.Time               // last compaction despite damage; owner: Store.reclaim
	ctx      context.Context
	cancel   context.CancelFunc
	done     sync.WaitGroup
}

const (
	// reclaimShare and reclaimLeast bound the garbage on the disk, apart from the write-ahead log: needed/reclaimShare + reclaimLeast bytes.
	reclaimShare = 16
	reclaimLeast = 32 << 20
	// stuckPause is the pause between compactions once one has met damage, which is most likely still there.
	stuckPause = time.Minute
	// pinnedFlushes is how many flushes a large batch can outlast: Pebble reslices its queue of memtables without clearing the flushed ones.
	pinnedFlushes = 8
)

// reserveFor returns the space for a new log, a flushed memtable, and a rewritten blob file.
func reserveFor(memTableBytes uint64) uint64 { return 2*memTableBytes + fileBytes }

func newReclaimer(memTableBytes uint64) *reclaimer {
	r := &reclaimer{requests: make(chan struct{}, 1), flush: make(chan struct{}, 1), room: reserveFor(memTableBytes), large: memTableBytes / 4}
	r.pinned.Store(pinnedFlushes) // for batches replayed from the log
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Reclaim notifies the store that entries were removed. needed is the size of the remaining entries of the whole directory. It does not block.
func (s *Store) Reclaim(needed int64) {
	s.reclaimer.needed.Store(needed)
	s.reclaimer.tidy.Store(false)
	signal(s.reclaimer.requests)
}

// FreeSpace requests that the space of all removed data be reclaimed, however little, including what an earlier process left. It does not block.
func (s *Store) FreeSpace() {
	s.sweeper.urgent.Store(true)
	signal(s.sweeper.requests)
	s.disk.rewrites.hurry(s.disk.now())
	_ = s.DB.NewSnapshot().Close() // never fails; it makes an idle Pebble look for files to rewrite, and unlike a flush writes nothing
	if r := s.reclaimer; s.mayCompact(s.disk.free()) && !r.tidy.Swap(true) {
		r.urgent.Store(true)
		signal(r.requests)
	}
}

// FreeMemory makes Pebble release large batches, which only further writes would displace. Call it repeatedly while memory is short. It does not block.
func (s *Store) FreeMemory() {
	if r := s.reclaimer; r.pinned.Load() > 0 && s.Stuck() == nil && s.Spare() > 0 && signal(r.flush) {
		r.pinned.Add(-1)
	}
}

// noteBatch records a batch that is about to be applied.
func (r *reclaimer) noteBatch(b *pebble.Batch) {
	if uint64(b.Len()) >= r.large {
		r.pinned.Store(pinnedFlushes)
	}
}

// signal sends to a channel of capacity 1. It returns false if a signal is already pending.
func signal(to chan<- struct{}) bool {
	select {
	case to <- struct{}{}:
		return true
	default:
		return false
	}
}

// MakeRoom reports whether the disk has space for a copy of a few megabytes whose original only a compaction will free. If space is short,
// it first compacts, and waits for that.
func (s *Store) MakeRoom() bool {
	if s.ShortOfRoom() {
		s.checkMaintenance(s.compact())
	}
	return s.disk.free() >= s.reclaimer.room
}

// ShortOfRoom reports whether MakeRoom would compact. It does not block.
func (s *Store) ShortOfRoom() bool {
	free := s.disk.free()
	return free < 2*s.reclaimer.room && s.Stuck() == nil && s.mayCompact(free)
}

// Reserve returns the free bytes that the store keeps for its own work.
func (s *Store) Reserve() uint64 { return s.reclaimer.room }

// Spare returns the free bytes of the disk beyond the store's own reserve. It does not block.
func (s *Store) Spare() uint64 { return max(s.disk.free(), s.reclaimer.room) - s.reclaimer.room }

// SpareAtMost is Spare for writes that cannot wait: it leaves only a quarter of the reserve, and the space to flush the memtables.
func (s *Store) SpareAtMost() uint64 {
	least := s.reclaimer.room/4 + s.DB.Metrics().WAL.Size + uint64(s.values.Queued())
	return max(s.disk.free(), least) - least
}

// free returns the free bytes of the disk; the maximum value if they are unknown.
func (d *disk) free() uint64 {
	usage, err := d.GetDiskUsage(d.dir)
	if err != nil {
		return math.MaxUint64
	}
	return usage.AvailBytes
}

// mayCompact reports whether a compaction fits into free bytes. It flushes the memtable, starts a new log, and may rewrite all tables.
func (s *Store) mayCompact(free uint64) bool {
	m := s.DB.Metrics()
	return free > m.Table.Local.LiveSize+m.WAL.Size+s.reclaimer.room/2
}

// Pebble doubles the memtable size whenever one fills up, so at any write rate two of the largest size end up in memory. A memtable that is
// flushed earlier keeps its size. One is flushed once it holds flushLeast bytes and is flushTime old, so its size grows with the rate. It
// must also hold 1/flushShare of the stored data, so that a backlog is not spread over very many files.
//
// A flush writes again what is still in the log, although consumers that keep up are about to take it. So it waits, until the memtable is
// flushLate old, for passingShare times the stored data.
//
// References take little room. A memtable is also flushed when it refers to flushFiles files of the value log: only so much depends on one
// write-ahead log.
const (
	flushFiles   = 8
	flushLeast   = 3 << 20
	flushTime    = 150 * time.Millisecond
	flushShare   = 64
	flushLate    = 500 * time.Millisecond
	passingShare = 6
)

// flushDue reports whether to flush a memtable of this size and age, in a store with needed bytes of entries.
func flushDue(bytes, needed int64, age time.Duration) bool {
	return bytes >= max(flushLeast, needed/flushShare) && (age >= flushLate || age >= flushTime && bytes >= passingShare*needed)
}

// flushIfDue requests a flush if the memtable holds enough, judged by the size and age of its log file. It does nothing while compactions
// are stuck, to keep the number of tables low.
func (s *Store) flushIfDue() {
	r, log := s.reclaimer, s.disk.log.Load()
	if log == r.asked.Load() || s.Stuck() != nil {
		return
	}
	if s.values.Appended()-log.before >= flushFiles*s.values.FileBytes || flushDue(log.end.Load(), r.needed.Load(), s.disk.now().Sub(log.began)) {
		r.asked.Store(log)
		signal(r.flush)
	}
}

// reclaim serves flush and compaction requests until the store is closed.
func (s *Store) reclaim() {
	for {
		var err error
		select {
		case <-s.reclaimer.ctx.Done():
			return
		case <-s.reclaimer.flush:
			_, err = s.DB.AsyncFlush()
		case <-s.reclaimer.requests:
			err = s.compactIfDue()
		}
		s.checkMaintenance(err)
	}
}

// checkMaintenance ends the process if a flush or a compaction failed to write.
func (s *Store) checkMaintenance(err error) {
	switch {
	case err == nil, errors.Is(Explain(err), ErrDamaged): // damage was reported where it was met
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
	// A compaction begins with a flush, which writes data that was about to be removed. So only the space that it can free counts, not logs
	// kept for reuse or files awaiting deletion.
	m, needed := s.DB.Metrics(), s.reclaimer.needed.Load()
	needed = max(needed-s.valueFiles.liveBytes(), 0)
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
