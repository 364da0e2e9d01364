package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/values"
)

// history is a store that is changed at random, and every state that it has had.
type history struct {
	*Store
	random *rand.Rand
	next   [2]uint64 // by group

	mu     sync.Mutex
	states []map[string]string
	synced int // the newest state that was reported as on the disk
}

func (h *history) newest() map[string]string { return h.states[len(h.states)-1] }

// change commits a batch as a log would: it appends, frees old entries, packs single ones, and replaces its end.
func (h *history) change() {
	b, state := h.NewBatch(), maps.Clone(h.newest())
	write := func(key []byte, set func(key, head, data []byte)) {
		value := entryValue(h.random.Uint64N(1e6), []int{10, smallLong, 3 << 10, 20 << 10}[h.random.IntN(7)/2])
		set(key, value[:1], value[1:])
		state[string(key)] = string(value)
	}
	for range 1 + h.random.IntN(4) {
		group := h.random.Uint64N(2)
		some := h.next[group] - min(h.next[group], h.random.Uint64N(20))
		key := entryKey(group, some)
		switch _, there := state[string(key)]; h.random.IntN(12) {
		case 0:
			b.DeleteRange(entryKey(group, some/2), key)
			maps.DeleteFunc(state, func(k, _ string) bool { return string(entryKey(group, some/2)) <= k && k < string(key) })
		case 1:
			b.DeleteRange(key, entryKey(group, h.next[group]+1))
			maps.DeleteFunc(state, func(k, _ string) bool { return string(key) <= k && k < string(entryKey(group+1, 0)) })
			h.next[group] = some
		case 2, 3:
			b.Delete(key)
			delete(state, string(key))
		case 4:
			if there {
				write(key, b.ReplaceEntry)
			}
		default:
			write(entryKey(group, h.next[group]), b.SetEntry)
			h.next[group]++
		}
	}
	h.mu.Lock()
	h.states = append(h.states, state)
	h.mu.Unlock()
	if h.random.IntN(2) == 0 || b.Empty() {
		h.CommitLazily(b)
		return
	}
	h.CommitAndWait(b)
	h.mu.Lock()
	h.synced = len(h.states) - 1
	h.mu.Unlock()
}

// run makes changes, and sweeps in between.
func (h *history) run(t *testing.T, changes int, between func()) {
	for range changes {
		h.change()
		h.sweeper.urgent.Store(h.random.IntN(8) == 0)
		if h.random.IntN(3) == 0 {
			_, _, err := h.sweepRound()
			must(t, err)
		}
		between()
	}
}

// crash is what a crash has left, and the states that it may hold.
type crash struct {
	fs     *vfs.MemFS
	states []map[string]string
}

// check opens what was left. Its entries are one of the states, also after all else was freed.
func (c crash) check(t *testing.T) {
	t.Helper()
	o := smallOptions(t, c.fs)
	o.Stuck = func(err error) { t.Error(err) }
	s, err := Open("data", o)
	must(t, err)
	defer func() { must(t, s.Close()) }()
	s.sweepAll(t)
	got, err := s.entriesIn(s.DB)
	if err != nil || !slices.ContainsFunc(c.states, func(state map[string]string) bool { return maps.Equal(state, got) }) {
		t.Fatalf("%d entries, which are none of %d states: %v", len(got), len(c.states), err)
	}
}

// withoutItsLog returns the crash of a directory that has also lost its write-ahead log, and is told to go on without.
func (c crash) withoutItsLog(t *testing.T, all []map[string]string) crash {
	fs := copyOf(c.fs)
	for _, name := range append(filesOf(t, fs, ".log"), filesOf(t, fs, keys.SyncedFile)...) {
		must(t, fs.Remove(name))
	}
	return crash{fs, all}
}

// TestNoCrashLosesALongEntry, at whichever write of a commit, a flush, a removal or a packing it comes.
func TestNoCrashLosesALongEntry(t *testing.T) {
	seeds := uint64(12)
	if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		disk, chance := newUnorderedDisk(vfs.NewCrashableMem()), rand.New(rand.NewPCG(seed, 2))
		h := &history{random: rand.New(rand.NewPCG(seed, 1)), states: []map[string]string{{}}}
		var crashes []crash
		var opened atomic.Bool
		h.Store = openSmall(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			h.mu.Lock()
			defer h.mu.Unlock()
			if opened.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && chance.IntN(30) == 0 {
				crashes = append(crashes, crash{disk.cut(50*chance.IntN(3), chance), h.states[h.synced:]})
			}
			return nil
		})))
		opened.Store(true)
		h.run(t, 150, func() {})
		must(t, h.Close())
		for _, c := range crashes {
			c.withoutItsLog(t, h.states).check(t)
			c.check(t)
		}
	}
}

// TestSnapshotsAndCopiesKeepTheirLongEntries while the store frees them. Afterwards the files hold little more than what lives.
func TestSnapshotsAndCopiesKeepTheirLongEntries(t *testing.T) {
	for seed := range uint64(3) {
		fs := vfs.NewMem()
		h := &history{Store: openSmall(t, fs), random: rand.New(rand.NewPCG(seed, 1)), states: []map[string]string{{}}}
		var at *Snapshot
		var then map[string]string
		copies := map[string]map[string]string{}
		h.run(t, 300, func() {
			switch step := len(h.states); step % 50 {
			case 10:
				at, then = h.Snapshot(), h.newest()
			case 35:
				if got, err := h.entriesIn(at); err != nil || !maps.Equal(got, then) {
					t.Fatalf("seed %d, step %d: the snapshot has changed: %v", seed, step, err)
				}
				must(t, at.Close())
				copies[fmt.Sprint("copy", step)] = h.newest()
				must(t, h.Checkpoint(fmt.Sprint("copy", step)))
			}
		})
		h.sweepAll(t)
		b := h.NewBatch() // overwriting frees too
		for key := range h.newest() {
			if h.random.IntN(2) == 0 {
				b.ReplaceEntry([]byte(key), []byte{1}, nil)
				h.newest()[key] = "\x01"
			}
		}
		h.CommitLazily(b)
		h.sweepAll(t)
		live := int64(0)
		for _, value := range h.newest() {
			if len(value) > smallLong {
				live += int64(len(value))
			}
		}
		if has := valueBytes(t, fs); has > live+live/16 || has < live-live/16 {
			t.Errorf("seed %d: %d bytes in files, for %d that live", seed, has, live)
		}
		must(t, h.Close())
		for dir, want := range copies {
			s, err := Open(dir, smallOptions(t, fs))
			must(t, err)
			if got, err := s.entriesIn(s.DB); err != nil || !maps.Equal(got, want) {
				t.Errorf("seed %d: %s has changed: %v", seed, dir, err)
			}
			must(t, s.Close())
		}
	}
}

// TestASnapshotPinsNoLaterFiles: a slow backup must not fill the disk with what passes meanwhile.
func TestASnapshotPinsNoLaterFiles(t *testing.T) {
	fs := vfs.NewMem()
	s := openSmall(t, fs)
	s.appendEntries(1, 0, 2)
	at := s.Snapshot()
	s.appendEntries(1, 2, 100)
	s.removeEntries(1, 0, 100)
	if s.sweepAll(t); valueBytes(t, fs) != smallMemTable/2 {
		t.Errorf("%d bytes are kept for one file", valueBytes(t, fs))
	}
	must(t, at.Close())
	if s.sweepAll(t); valueBytes(t, fs) != 0 {
		t.Errorf("%d bytes are kept for nobody", valueBytes(t, fs))
	}
	must(t, s.Close())
}

// TestSnapshotsThatFollowEachOtherPinOnlyWhatTheyRead, as when one group after another is sent to a member.
func TestSnapshotsThatFollowEachOtherPinOnlyWhatTheyRead(t *testing.T) {
	fs := vfs.NewMem()
	s := openSmall(t, fs)
	s.appendEntries(1, 0, 8)
	first, second := s.Snapshot(), s.Snapshot()
	s.removeEntries(1, 0, 8)
	s.sweepAll(t)
	later := s.Snapshot()
	must(t, first.Close())
	s.sweepAll(t)
	s.wantEntries(t, second, 8)
	must(t, second.Close())
	if s.sweepAll(t); valueBytes(t, fs) != 0 {
		t.Errorf("%d bytes are kept for a snapshot that does not refer to them", valueBytes(t, fs))
	}
	must(t, errors.Join(later.Close(), s.Close()))
}

// TestSpaceComesBackUnasked, with the sweeper's own goroutine, though a straggler lives in every file. Readers meanwhile find an entry whole
// or not at all, and see no damage.
func TestSpaceComesBackUnasked(t *testing.T) {
	const count = 400
	var clock atomic.Int64
	fs := vfs.NewMem()
	o := smallOptions(t, fs)
	o.sweptByHand, o.Stuck = false, func(err error) { t.Error(err) }
	o.now = func() time.Time { return time.Unix(clock.Add(1), 0) }
	s, err := Open("data", o)
	must(t, err)
	s.appendEntries(1, 0, count)
	var done atomic.Bool
	var readers sync.WaitGroup
	readers.Go(func() {
		for index := uint64(0); !done.Load(); index = (index + 7) % count {
			value, ok, err := s.Get(entryKey(1, index))
			if err != nil || ok && !bytes.Equal(value, entryValue(index, 4<<10)) || !ok && index%4 == 0 {
				t.Errorf("entry %d: %v, %v", index, ok, err)
			}
		}
	})
	for index := uint64(0); index < count; index += 4 {
		s.removeEntries(1, index+1, index+4)
	}
	const live, slack = count / 4 * 4 << 10, 7 * smallMemTable / 2 // garbage, spare files, and the newest
	until(t, "the files are packed", func() bool { return s.values.DiskBytes() <= live+live/garbageShare+slack })
	done.Store(true)
	readers.Wait()
	must(t, s.Close())
}

// TestAClosedStoreLeavesNoDeadFiles for the next start to remove.
func TestAClosedStoreLeavesNoDeadFiles(t *testing.T) {
	fs := vfs.NewMem()
	s := openSmall(t, fs)
	s.appendEntries(1, 0, 24)
	for _, upTo := range []uint64{16, 20} { // enough for a round to keep them as spares, then too little
		s.removeEntries(1, 0, upTo)
		_, _, err := s.sweepRound()
		must(t, err)
	}
	before := valueBytes(t, fs)
	if must(t, s.Close()); before != 24*4<<10 || valueBytes(t, fs) != 4*4<<10 {
		t.Errorf("%d bytes, then %d", before, valueBytes(t, fs))
	}
}

// TestAFileThatCannotBeRemovedIsNamed, keeps no other on the disk, and does not end the process.
func TestAFileThatCannotBeRemovedIsNamed(t *testing.T) {
	for _, ending := range []string{values.Ending, ".sst"} {
		fs, said := vfs.NewMem(), make(chan string, 16)
		var failed atomic.Bool
		o := smallOptions(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpRemove && strings.HasSuffix(op.Path, ending) && !failed.Swap(true) {
				return &os.PathError{Op: "remove", Path: op.Path, Err: syscall.EBUSY}
			}
			return nil
		})))
		o.Log = func(format string, args ...any) { said <- fmt.Sprintf(format, args...) }
		s, err := Open("data", o)
		must(t, err)
		s.appendEntries(1, 0, 24)
		must(t, s.DB.Flush())
		s.removeEntries(1, 0, 24)
		s.sweeper.urgent.Store(true)
		_, _, err = s.sweepRound()
		s.checkMaintenance(err)
		must(t, errors.Join(s.compact(), s.Close()))
		if left := filesOf(t, fs, values.Ending); len(left) > 1 || len(said) != 1 || !strings.Contains(<-said, ending) {
			t.Errorf("%s: it is not said once, or too many files stay: %q", ending, left)
		}
	}
}

// TestPackingDoesNotFillTheDisk, although each file would fit: a write that fails would end the process.
func TestPackingDoesNotFillTheDisk(t *testing.T) {
	const file, live = smallMemTable / 2, smallMemTable / 2 * 3 / 4
	for free, packs := range map[int64]bool{live - 1: false, 2 * file: true} {
		d := &smallDisk{FS: vfs.NewMem(), ending: values.Ending}
		s := openSmall(t, d)
		s.reclaimer.room = file / 4 // as with messages that are larger than the reserve
		s.appendEntries(1, 0, 4*packFiles)
		d.size.Store(d.used() + free)
		for index := uint64(0); index < 4*packFiles; index += 4 {
			s.removeEntries(1, index, index+1)
		}
		if s.sweepAll(t); d.overfilled.Load() || (d.used() < packFiles*(live+100)) != packs {
			t.Errorf("with %d bytes free, %d stay; more was written than the disk holds: %v", free, d.used(), d.overfilled.Load())
		}
		must(t, s.Close())
	}
}

// beforeCreating returns a file system that calls do before it creates a file whose path has part in it.
func beforeCreating(fs vfs.FS, part string, do func()) vfs.FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.Contains(op.Path, part) {
			do()
		}
		return nil
	}))
}

// powerCut returns what a power cut leaves if the file system has just committed its directory.
func powerCut(t *testing.T, fs *vfs.MemFS) *vfs.MemFS {
	must(t, syncDirIn(fs, "data"))
	return fs.CrashClone(vfs.CrashCloneCfg{})
}

// TestAFileIsNotLookedAtBeforeItsReferencesAreApplied: it would seem dead. No other commit comes between, since that would declare it complete.
func TestAFileIsNotLookedAtBeforeItsReferencesAreApplied(t *testing.T) {
	var s *Store
	var applying atomic.Bool
	s = openSmall(t, beforeCreating(vfs.NewMem(), ".log", func() {
		if !applying.Swap(false) {
			return
		}
		if changed, _ := s.valueFiles.takeChanged(); len(changed) > 0 {
			t.Error("the file is offered to the sweeper")
		}
		if s.mu.TryLock() {
			s.mu.Unlock()
			t.Error("others may commit")
		}
	}))
	b := s.NewBatch()
	b.SetEntry(entryKey(1, 0), []byte{1}, make([]byte, smallMemTable))
	b.Set([]byte("x"), make([]byte, smallMemTable)) // Pebble begins a new log before it applies so much
	applying.Store(true)
	if s.CommitLazily(b); applying.Load() {
		t.Error("no log was begun")
	}
	must(t, s.Close())
}

// TestAFullDiskIsSweptWithoutAFlush, for which it has no room. The removals are on the disk before the files go.
func TestAFullDiskIsSweptWithoutAFlush(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openSmall(t, &smallDisk{FS: fs})
	s.appendEntries(1, 0, 8)
	s.removeEntries(1, 0, 4)
	if s.sweepAll(t); len(filesOf(t, fs, values.Ending)) != 1 || len(filesOf(t, fs, ".sst")) > 0 {
		t.Error(filesOf(t, fs, ""))
	}
	crashed := openSmall(t, powerCut(t, fs))
	crashed.wantEntries(t, crashed.DB, 4)
	must(t, errors.Join(s.Close(), crashed.Close()))
}

// TestARemovalDuringARoundIsLeftToTheNext: a crash may undo it.
func TestARemovalDuringARoundIsLeftToTheNext(t *testing.T) {
	fs := vfs.NewCrashableMem()
	var s *Store
	s = openSmall(t, beforeCreating(fs, "000001-1-", func() { s.removeEntries(1, 4, 6) }))
	s.appendEntries(1, 0, 8)
	s.removeEntries(1, 0, 2)
	s.removeEntries(1, 7, 8)
	s.sweeper.urgent.Store(true)
	_, _, err := s.sweepRound()
	must(t, err)
	crashed := openSmall(t, powerCut(t, fs))
	crashed.wantEntries(t, crashed.DB, 5)
	must(t, errors.Join(s.Close(), crashed.Close()))
}

// TestASnapshotPinsAFileThatIsAboutToBePacked, and an older Snapshot does not lessen that.
func TestASnapshotPinsAFileThatIsAboutToBePacked(t *testing.T) {
	s := openSmall(t, vfs.NewMem())
	older := s.Snapshot()
	s.appendEntries(1, 0, 8)
	sparse := []*valueFile{s.valueFiles.files[2]}
	at := s.Snapshot()
	s.removeEntries(1, 0, 7)
	must(t, s.free(sparse))
	s.sweepAll(t)
	s.wantEntries(t, at, 8)
	must(t, errors.Join(older.Close(), at.Close(), s.Close()))
}

// TestACopyIsWholeThoughAllIsReplacedAndSwept before each of its files.
func TestACopyIsWholeThoughAllIsReplacedAndSwept(t *testing.T) {
	const count = 12
	fs := vfs.NewMem()
	var s *Store
	s = openSmall(t, beforeCreating(fs, ".partial", func() {
		b := s.NewBatch()
		for index := range uint64(count) {
			b.ReplaceEntry(entryKey(1, index), []byte{1}, make([]byte, 4<<10))
		}
		s.CommitAndWait(b)
		s.sweepAll(t)
	}))
	s.appendEntries(1, 0, count)
	must(t, errors.Join(s.Checkpoint("copy"), s.Close()))
	copied, err := Open("copy", smallOptions(t, fs))
	must(t, err)
	copied.wantEntries(t, copied.DB, count)
	must(t, copied.Close())
}

// TestAFileIsNotFreedUnderACommit whose value is in it, and whose reference is not applied yet.
func TestAFileIsNotFreedUnderACommit(t *testing.T) {
	s := openSmall(t, vfs.NewMem())
	defer func() { must(t, s.Close()) }()
	b, key, value := s.NewBatch(), entryKey(1, 1), entryValue(1, 4<<10)
	b.SetEntry(key, value[:1], value[1:])
	s.mu.Lock() // the first half of Commit
	s.placeValues(b)
	swept := make(chan error, 1)
	s.sweeper.urgent.Store(true)
	go func() {
		_, _, err := s.sweepRound()
		swept <- err
	}()
	for stacks := make([]byte, 1<<20); len(swept) == 0 && !waitsToSeal.Match(stacks[:runtime.Stack(stacks, true)]); {
		runtime.Gosched()
	}
	b.long = nil
	s.CommitLazily(b)
	s.mu.Unlock()
	must(t, <-swept)
	if got, _, err := s.Get(key); err != nil || !bytes.Equal(got, value) {
		t.Errorf("%d bytes of %d: %v", len(got), len(value), err)
	}
}

// waitsToSeal matches the stack of a goroutine that waits for a lock in sealValues. Package synctest does not wait for such a one.
var waitsToSeal = regexp.MustCompile(`Mutex\)\.Lock.*\n.*\n.*sealValues`)
