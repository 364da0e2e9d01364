package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/values"
)

// In these tests a file of the value log has 16 KiB, and an entry is long from 1 KiB.
const (
	smallMemTable = 32 << 10
	smallLong     = 1 << 10
)

func smallOptions(t *testing.T, fs vfs.FS) Options {
	return Options{FS: fs, MemTableBytes: smallMemTable, LongBytes: smallLong, sweptByHand: true, Fatal: func(err error) { t.Error(err) }}
}

func openSmall(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s, err := Open("data", smallOptions(t, fs))
	must(t, err)
	return s
}

func entryKey(group, index uint64) []byte { return keys.Generation{Group: group}.Entry(nil, index) }

// entryValue returns a head of one byte and data, which differ with n.
func entryValue(n uint64, size int) []byte {
	return append([]byte{1}, bytes.Repeat(fmt.Appendf(nil, "%d ", n), size)[:size]...)
}

// appendEntries commits the entries from <= index < to of a group, with 4 KiB each.
func (s *Store) appendEntries(group, from, to uint64) {
	b := s.NewBatch()
	for index := from; index < to; index++ {
		value := entryValue(index, 4<<10)
		b.SetEntry(entryKey(group, index), value[:1], value[1:])
	}
	s.CommitAndWait(b)
}

func (s *Store) removeEntries(group, from, to uint64) {
	b := s.NewBatch()
	b.DeleteRange(entryKey(group, from), entryKey(group, to))
	s.CommitLazily(b)
}

// sweepAll frees what FreeSpace would.
func (s *Store) sweepAll(t *testing.T) {
	t.Helper()
	s.sweeper.urgent.Store(true)
	for busy := true; busy; {
		var err error
		busy, _, err = s.sweepRound()
		must(t, err)
	}
}

// entriesIn reads all entries of r.
func (s *Store) entriesIn(r pebble.Reader) (map[string]string, error) {
	from, to := keys.Groups()
	scan, all := s.NewScan(r, from, to), map[string]string{}
	defer scan.Close()
	for {
		key, value, err := scan.Next()
		if key == nil || err != nil {
			return all, err
		}
		all[string(key)] = string(value)
	}
}

func valueBytes(t *testing.T, fs vfs.FS) (total int64) {
	t.Helper()
	for _, name := range filesOf(t, fs, values.Ending) {
		info, err := fs.Stat(name)
		must(t, err)
		total += info.Size()
	}
	return total
}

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
	seeds := uint64(30)
	if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		disk, chance := vfs.NewCrashableMem(), rand.New(rand.NewPCG(seed, 2))
		h := &history{random: rand.New(rand.NewPCG(seed, 1)), states: []map[string]string{{}}}
		var crashes []crash
		var opened atomic.Bool
		h.Store = openSmall(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			h.mu.Lock()
			defer h.mu.Unlock()
			if opened.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && chance.IntN(30) == 0 {
				left := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * chance.IntN(3), RNG: chance})
				crashes = append(crashes, crash{left, h.states[h.synced:]})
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

// TestALongEntryIsWrittenOnce, however long it stays.
func TestALongEntryIsWrittenOnce(t *testing.T) {
	const count, size = 100, 100 << 10
	s, err := Open("data", Options{FS: vfs.NewMem()})
	must(t, err)
	for index := range uint64(count) {
		b, data := s.NewBatch(), make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{byte(index)}).Read(data)
		b.SetEntry(entryKey(1, index), []byte{1}, data)
		s.CommitAndWait(b)
	}
	must(t, s.compact())
	if _, written := s.Written(); written > count*size*101/100 || s.Usage().DiskBytes < count*size {
		t.Errorf("%d bytes are written for %d, and the directory is said to have %d", written, count*size, s.Usage().DiskBytes)
	}
	must(t, s.Close())
}

// TestTheValueLogWaitsForItsFormat: the first release could not read it.
func TestTheValueLogWaitsForItsFormat(t *testing.T) {
	fs := vfs.NewMem()
	o := smallOptions(t, fs)
	o.Begins = format.V2
	s, err := Open("data", o)
	must(t, err)
	s.appendEntries(1, 0, 10)
	before := valueBytes(t, fs)
	must(t, s.Raise(format.V3))
	s.appendEntries(1, 10, 20)
	if all, err := s.entriesIn(s.DB); before != 0 || valueBytes(t, fs) != 10*4<<10 || len(all) != 20 || err != nil {
		t.Error(before, valueBytes(t, fs), len(all), err)
	}
	must(t, s.Close())
}

// TestSlowSyncsAreNotDoubledForLittle: an entry goes to the value log only if writing it takes as long as the further sync.
func TestSlowSyncsAreNotDoubledForLittle(t *testing.T) {
	var clock atomic.Int64
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData {
			clock.Add(int64(2 * time.Millisecond))
		}
		return nil
	}))
	s, err := Open("data", Options{FS: fs, now: func() time.Time { return time.Unix(1, clock.Load()) }})
	must(t, err)
	for range syncWindow {
		s.set(t, "x", "y")
	}
	for index, size := range []int{256 << 10, 1 << 20} {
		b := s.NewBatch()
		b.SetEntry(entryKey(1, uint64(index)), []byte{1}, make([]byte, size))
		s.CommitAndWait(b)
	}
	if got := valueBytes(t, fs); got != 1<<20 {
		t.Errorf("the value log has %d bytes", got)
	}
	must(t, s.Close())
}

// TestHarmToAFileOfValuesIsReported with its name: at the start if the file is missing or short, else when it is read. Other entries stay.
func TestHarmToAFileOfValuesIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		harm    func(path string) error
		atStart bool
		lost    int
	}{
		"missing": {os.Remove, true, 4},
		"short":   {func(path string) error { return os.Truncate(path, 13<<10) }, true, 1},
		"zeros":   {func(path string) error { return errors.Join(os.Truncate(path, 10<<10), os.Truncate(path, 16<<10)) }, false, 2},
	} {
		dir, o := t.TempDir(), smallOptions(t, nil)
		s, err := Open(dir, o)
		must(t, err)
		s.appendEntries(1, 0, 12)
		must(t, errors.Join(s.Close(), c.harm(filepath.Join(dir, "000002.values"))))
		var reported error
		o.Stuck = func(err error) { reported = err }
		s, err = Open(dir, o)
		if must(t, err); (reported != nil) != c.atStart {
			t.Errorf("%s: at the start: %v", name, reported)
		}
		lost := 0
		for index := range uint64(12) {
			if _, _, err := s.Get(entryKey(1, index)); errors.Is(err, ErrDamaged) && strings.Contains(err.Error(), "000002.values") {
				lost++
			}
		}
		if lost != c.lost || !errors.Is(reported, ErrDamaged) {
			t.Errorf("%s: %d entries are lost; reported: %v", name, lost, reported)
		}
		s.removeEntries(1, 0, 7)
		s.sweepAll(t)
		s.removeEntries(1, 7, 12)
		if s.sweepAll(t); s.values.DiskBytes() != 0 {
			t.Errorf("%s: %d bytes stay", name, s.values.DiskBytes())
		}
		must(t, s.Close())
	}
}

// TestADamagedTableFreesNoValues, whether the block has references or says where to look for them: it may yet be put back.
func TestADamagedTableFreesNoValues(t *testing.T) {
	const count = 400
	whole := vfs.NewCrashableMem()
	s := openSmall(t, whole)
	s.appendEntries(1, 0, count)
	must(t, errors.Join(s.DB.Compact(t.Context(), []byte("a"), []byte("z"), false), s.Close()))
	table := filesOf(t, whole, ".sst")[0]
	info, err := whole.Stat(table)
	must(t, err)
	for _, at := range []int64{10, info.Size() / 2} {
		fs := copyOf(whole)
		flip(t, fs, table, at, 1)
		s = openSmall(t, fs)
		s.sweepAll(t)
		if _, err := s.entriesIn(s.DB); (err == nil) != (at == 10) {
			t.Errorf("damage at %d: %v", at, err)
		}
		must(t, s.Close())
		flip(t, fs, table, at, 1)
		s = openSmall(t, fs)
		if all, err := s.entriesIn(s.DB); len(all) != count || err != nil {
			t.Errorf("damage at %d: %d entries are left: %v", at, len(all), err)
		}
		must(t, s.Close())
	}
}

// TestAnEntryThatIsFreedDuringARead is not damaged: it is gone, or has its new value.
func TestAnEntryThatIsFreedDuringARead(t *testing.T) {
	o := smallOptions(t, vfs.NewMem())
	o.Stuck = func(err error) { t.Error(err) }
	s, err := Open("data", o)
	must(t, err)
	s.appendEntries(1, 0, 2)
	it, err := s.DB.NewIter(&pebble.IterOptions{LowerBound: entryKey(1, 0)})
	must(t, err)
	b := s.NewBatch()
	b.Delete(entryKey(1, 0))
	b.ReplaceEntry(entryKey(1, 1), []byte{1}, []byte("new"))
	s.CommitLazily(b)
	s.sweepAll(t)
	it.First()
	if _, err := s.ValueAt(s.DB, it); !errors.Is(err, pebble.ErrNotFound) {
		t.Error(err)
	}
	it.Next()
	if value, err := s.ValueAt(s.DB, it); err != nil || string(value) != "\x01new" {
		t.Errorf("%.20q, %v", value, err)
	}
	must(t, errors.Join(it.Close(), s.Close()))
}

// TestNothingIsConfirmedIntoARemovedFileOfValues.
func TestNothingIsConfirmedIntoARemovedFileOfValues(t *testing.T) {
	for name, harm := range map[string]func(string) error{"removed": os.Remove, "emptied": func(path string) error { return os.Truncate(path, 0) }} {
		dir, ended, o := t.TempDir(), make(chan error, 1), smallOptions(t, nil)
		o.Fatal = func(err error) {
			ended <- err
			select {} // as the process would end
		}
		s, err := Open(dir, o)
		must(t, err)
		s.appendEntries(1, 0, 1)
		must(t, harm(filepath.Join(dir, "000001.values")))
		b := s.NewBatch()
		b.SetEntry(entryKey(1, 1), []byte{1}, make([]byte, smallLong))
		s.Commit(b, func() { ended <- nil })
		if err := <-ended; err == nil || !strings.Contains(err.Error(), "000001.values was removed") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
