// Package store owns a data directory: Pebble, its options, and the committer.
//
//  1. Open opens the directory, checks that everything synced is present and in a known format, and locks the directory against other processes.
//  2. Commit applies a batch immediately and calls back when it is on the disk. All batches that wait at the same moment share one sync,
//     and the next sync begins as soon as the last has ended: there is no timer. The data of long entries goes to files of its own
//     (separate.go), which are freed when Pebble no longer refers to them (sweep.go).
//  3. A failed write or sync ends the process, through Options.Fatal, because what was confirmed must be durable. So does the removal of the directory.
//  4. Damage is reported with file and position: ErrDamaged. Nothing is truncated silently.
package store

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/meter"
	"github.com/warrenmq/warren/store/values"
)

// Options configure Open.
type Options struct {
	// FS is the file system. Default: the operating system's.
	FS vfs.FS
	// CacheBytes is the size of the block cache. Default 16 MiB.
	CacheBytes int64
	// MemTableBytes is the size of one memtable. Default 32 MiB.
	MemTableBytes uint64
	// FlushDelay is how long after the deletion of a range its memtable is flushed, which frees the space. Default 10 s.
	FlushDelay time.Duration
	// LongBytes is the size from which the data of an entry goes to the value log. Default: 32 KiB, and more on a disk with slow syncs.
	LongBytes int
	// Files is how many files with data may be open at a time. Default 1000.
	Files int
	// Fatal is called, once, when a write failed. Default: panic. It should not return.
	Fatal func(error)
	// Log receives messages for the operator: damage, and Pebble's own errors. Default: dropped.
	Log func(format string, args ...any)
	// Exposed is told if other users can read the directory, and that cannot be changed. It may be nil.
	Exposed func(error)
	// Begins is the format that an empty directory begins with. Default: the newest.
	Begins format.Version
	// ReadOnly opens an existing directory without changing anything in it.
	ReadOnly bool
	// Stuck is called, possibly repeatedly, when a file is damaged. The damage blocks compactions, so data deleted near it stays on the disk.
	Stuck func(error)
	// Patience is how long a read that fails with EIO is retried before it counts as damage. Reads that fail with other system errors are
	// retried until Stop is closed; then Fatal is called. Default: no retries.
	Patience time.Duration
	Stop     <-chan struct{}
	// Salvage, with ReadOnly, opens a directory whose write-ahead log is damaged, and shows the data that precedes the damage. It does
	// not read Pebble's options file.
	Salvage bool

	now         func() time.Time // for tests; default: time.Now
	sweptByHand bool             // for tests, which call sweepRound
}

// Store is an open data directory. It is safe for concurrent use.
type Store struct {
	DB        *pebble.DB
	dir       string
	lock      *pebble.Lock
	disk      *disk
	failure   *failure
	say       func(format string, args ...any)
	readOnly  bool
	skipped   []error // see Skipped
	synced    *syncedMark
	format    atomic.Uint32 // see Format
	lives     lives
	commits   atomic.Uint64 // number of synced commits
	confirmed atomic.Uint64 // sequence number after the last of them
	unsynced  atomic.Bool   // a batch may have been committed lazily since
	stall     stallWatch
	reclaimer *reclaimer
	pacer     *pacer
	cache     blockCache

	values     *values.Log
	valueFiles valueFiles
	sweeper    sweeper
	longBytes  int
	fixedLong  bool // longBytes does not depend on the disk

	mu      sync.Mutex // keeps commits in the order of their callbacks, and of their values
	pending chan commit
	syncing sync.WaitGroup
	copying sync.WaitGroup // see Checkpoint
	closed  bool
}

// commit is a batch that was applied and waits for its sync.
type commit struct {
	batch *Batch // nil: see AfterCommits
	end   uint64 // the sequence number after it
	done  func()
}

// pendingMax bounds the batches that wait for their sync; beyond it Commit blocks.
const pendingMax = 256

// Open opens a data directory, and creates it if necessary.
func Open(dir string, o Options) (*Store, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	o.MemTableBytes = cmp.Or(o.MemTableBytes, defaultMemTable)
	if o.now == nil {
		o.now = time.Now
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) { bug("%v", err) }
	}
	if o.Log == nil {
		o.Log = func(string, ...any) {}
	}
	if err := makeDir(dir, &o); err != nil {
		return nil, err
	}
	locking := o.FS
	if o.ReadOnly {
		locking = onlyReading{o.FS}
	}
	check := checkFilesAndOptions
	if o.Salvage {
		check = checkFiles
	}
	lock, err := checkAndLock(dir, locking, check)
	if err != nil {
		return nil, err
	}
	if !o.ReadOnly && o.FS == vfs.Default {
		if err := keepPrivate(dir); err != nil && o.Exposed != nil {
			o.Exposed(err)
		}
	}
	var skipped []error
	if o.ReadOnly && o.Salvage {
		if o.FS, skipped, err = cut(o.FS, dir); err != nil {
			return nil, errors.Join(err, lock.Close())
		}
	}
	s, err := open(dir, &o, lock)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	s.skipped = append(skipped, s.skipped...)
	s.cache.adjust(s.DB.Metrics())
	s.reclaimer = newReclaimer(o.MemTableBytes)
	damage := s.openValues()
	if o.ReadOnly {
		s.skipped = append(s.skipped, damage...)
		return s, nil
	}
	s.disk.reportMissing(damage)
	s.syncing.Go(s.sync)
	s.reclaimer.done.Go(s.reclaim)
	s.reclaimer.done.Go(s.pace)
	if !o.sweptByHand {
		s.reclaimer.done.Go(s.sweep)
	}
	return s, nil
}

func makeDir(dir string, o *Options) error {
	if o.ReadOnly {
		if _, err := o.FS.Stat(dir); err != nil {
			return fmt.Errorf("the data directory: %w", err)
		}
		return nil
	}
	if err := makeDirIn(o.FS, dir, 0o750); err != nil {
		return fmt.Errorf("making the data directory %s: %w", dir, err)
	}
	return nil
}

func open(dir string, o *Options, lock *pebble.Lock) (*Store, error) {
	var promised syncPoint
	known, err := readManifest(o.FS, dir)
	if err == nil {
		err = checkAccess(o.FS, dir, known)
	}
	if err == nil && !o.Salvage {
		if err = checkTables(o.FS, dir, known); err == nil {
			promised, err = beforeOpen(o.FS, dir, known)
		}
	}
	s := &Store{dir: dir, lock: lock, say: o.Log, readOnly: o.ReadOnly, failure: &failure{fatal: o.Fatal}, pending: make(chan commit, pendingMax), pacer: newPacer()}
	s.stall.opened, s.stall.now = o.now(), o.now
	d := &disk{FS: o.FS, dir: dir, readOnly: o.ReadOnly, failure: s.failure, now: o.now, written: written{bytes: meter.New()}}
	if err == nil && o.FS == vfs.Default && !o.ReadOnly {
		d.lock, err = identifyPath(o.FS.PathJoin(dir, lockFile))
	}
	if err == nil {
		err = d.blobs.findMissing(o.FS, dir, known)
	}
	if err == nil {
		fileBytes := int64(o.MemTableBytes / 2)
		d.values, err = values.Open(values.Options{FS: d, Dir: dir, FileBytes: fileBytes, IdleFiles: o.valueFiles(), Salvage: o.Salvage})
	}
	if err == nil && !o.ReadOnly {
		if err := d.makeRoomToOpen(reserveFor(o.MemTableBytes)); err != nil {
			o.Log("freeing space for the start: %v", err)
		}
		err = markFormat(d, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the data directory %s: %w", dir, err)
	}
	s.disk, s.values, s.sweeper.requests = d, d.values, make(chan struct{}, 1)
	s.longBytes, s.fixedLong = cmp.Or(o.LongBytes, defaultLong), o.LongBytes > 0
	s.cache.Cache = pebble.NewCache(cmp.Or(o.CacheBytes, defaultCache))
	defer s.cache.Unref() // an open database has its own reference
	options := pebbleOptions(o, d, lock, s.cache.Cache)
	s.pacer.listen(options.EventListener)
	options.EventListener.WALCreated = s.noteLog
	if s.DB, err = pebble.Open(dir, options); err != nil {
		if !maybeTransient(err) { // these reads are not retried, so even EIO may pass
			err = Explain(err)
		}
		return nil, fmt.Errorf("opening the data directory %s: %w", dir, err)
	}
	if o.ReadOnly {
		if err = s.checkVersion(dir, o.Begins); o.Salvage && errors.Is(err, ErrDamaged) { // the newest format includes the others
			s.format.Store(uint32(format.Newest))
			s.skipped, err = []error{fmt.Errorf("the format version: %w", err)}, nil
		}
	} else {
		err = s.afterOpen(dir, o.Begins, promised)
	}
	if err == nil && !o.ReadOnly {
		s.synced, err = openSynced(d, dir)
	}
	if err != nil {
		return nil, errors.Join(err, s.DB.Close())
	}
	return s, nil
}

// noteLog records that Pebble has begun a file of the write-ahead log.
func (s *Store) noteLog(info pebble.WALCreateInfo) {
	if info.Err == nil {
		log := s.disk.log.Load()
		log.number = uint64(info.FileNum)
		s.disk.needed.add(log)
	}
}

// Get reads a value, which the caller owns. ok is false if there is no such key.
func (s *Store) Get(key []byte) (value []byte, ok bool, err error) {
	if value, ok, err = GetIn(s.DB, key); ok {
		value, err = s.resolve(s.DB, key, value)
	}
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	return value, ok && err == nil, err
}

// GetIn is Get on r, for a key that is not that of an entry.
func GetIn(r pebble.Reader, key []byte) (value []byte, ok bool, err error) {
	borrowed, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, Explain(err)
	}
	value = append([]byte(nil), borrowed...)
	if err := closer.Close(); err != nil { // a value in a blob file is read only here
		return nil, false, Explain(err)
	}
	return value, true, nil
}

// Commit applies a batch, which is handed over. done, unless it is nil, is called when the batch is on the disk, from another goroutine, in
// the order of the commits.
func (s *Store) Commit(b *Batch, done func()) {
	s.stall.begin() // first: the lock is held while compactions lag
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return // the process is ending: done is never called
	}
	s.commits.Add(1)
	s.unsynced.Store(false)
	if end, ok := s.apply(b, true); ok {
		s.pending <- commit{batch: b, end: end, done: done}
	}
}

// apply makes a batch visible, starts to write it, and returns the sequence number after it. If it has long entries, the caller holds s.mu.
func (s *Store) apply(b *Batch, synced bool) (end uint64, ok bool) {
	s.placeValues(b)
	s.reclaimer.noteBatch(b.writes)
	written := b.writes.Repr()
	var err error
	if synced {
		err = s.DB.ApplyNoSyncWait(b.writes, pebble.Sync)
	} else {
		err = s.DB.Apply(b.writes, pebble.NoSync)
	}
	if err != nil {
		s.failure.happened(fmt.Errorf("writing to the data directory failed: %w", err))
		return 0, false
	}
	if len(b.long) > 0 {
		s.valueFiles.seal(s.values.Unsealed())
		s.flushIfDue()
	}
	if len(b.removed) > 0 && s.valueFiles.noteRemoved(b.removed) {
		signal(s.sweeper.requests)
	}
	b.long, b.removed = nil, nil
	return endOf(written), true
}

// CommitAndWait is Commit, and returns when the batch is on the disk.
func (s *Store) CommitAndWait(b *Batch) {
	done := make(chan struct{})
	s.Commit(b, func() { close(done) })
	<-done
}

// AfterCommits calls done as Commit does, when all batches committed before are on the disk. It causes no sync of its own.
func (s *Store) AfterCommits(done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.pending <- commit{done: done}
	}
}

// CommitLazily applies a batch without a sync. It reaches the disk with the next synced batch.
func (s *Store) CommitLazily(b *Batch) {
	if len(b.long) > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
	}
	s.apply(b, false)
	s.unsynced.Store(true)
	b.Close()
}

// Sync is AfterCommits that includes the batches that were committed lazily. It causes a sync unless one has followed them.
func (s *Store) Sync(done func()) {
	if !s.unsynced.Load() {
		s.AfterCommits(done)
		return
	}
	b := s.NewBatch()
	mustAdd(b.writes.Delete(keys.MetaPrefix, nil)) // a file of the log with only empty batches would pass for one that has lost its records
	s.Commit(b, done)
}

// sync waits for the syncs in order, updates the synced mark, and runs the callbacks.
func (s *Store) sync() {
	failed := false
	for c := range s.pending { // drains even after a failure, so Commit does not block
		if failed {
			continue
		}
		if c.batch == nil {
			c.done()
			continue
		}
		err := c.batch.writes.SyncWait()
		if err == nil {
			err = s.flushIfLogLost()
		}
		if err == nil {
			err = s.synced.note(syncPoint{end: c.end, file: s.disk.recorded.Load()})
		}
		if err != nil {
			failed = true
			s.failure.happened(fmt.Errorf("syncing the data directory failed: %w", err))
			continue
		}
		s.confirmed.Store(c.end)
		c.batch.Close()
		s.stall.end()
		if c.done != nil {
			c.done()
		}
		s.flushIfDue()
	}
}

// Close waits for what is pending and closes the directory.
func (s *Store) Close() error {
	s.mu.Lock()
	closed := s.closed
	s.closed = true
	s.mu.Unlock()
	if closed {
		return nil
	}
	s.disk.closing.Store(true)
	s.copying.Wait()
	close(s.pending)
	s.syncing.Wait()
	s.reclaimer.close()
	err := errors.Join(s.dropDeadValues(), s.shortenLog(), s.DB.Close())
	if err == nil && !s.readOnly && !s.failure.failed.Load() {
		err = dropSpareLogs(s.disk.FS, s.dir)
	}
	err = errors.Join(err, s.values.Close())
	if s.synced != nil {
		err = errors.Join(err, s.synced.file.Close())
	}
	return errors.Join(err, s.lock.Close())
}

// replayMax is how much of the write-ahead log a clean shutdown leaves for the next start to replay.
const replayMax = 256 << 10

// shortenLog flushes a long write-ahead log into tables, if there is room. The next start would do the same, after reading it twice, while clients wait.
func (s *Store) shortenLog() error {
	switch {
	case s.readOnly || s.failure.failed.Load():
		return nil
	case s.DB.Metrics().WAL.Size <= replayMax, !s.mayCompact(s.disk.free()):
		return s.SaveLostLog()
	}
	return s.DB.Flush()
}

// failure ends the process, once, with the first error: later ones have the same cause.
type failure struct {
	fatal  func(error)
	once   sync.Once
	failed atomic.Bool
}

func (f *failure) happened(err error) {
	f.failed.Store(true)
	f.once.Do(func() { f.fatal(err) })
}

func bug(format string, values ...any) { panic("store: " + fmt.Sprintf(format, values...)) }
