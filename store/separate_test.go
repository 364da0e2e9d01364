package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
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
		key, value := entryKey(group, index), entryValue(index, 4<<10)
		b.SetEntry(key, value[:1], value[1:])
		clear(key) // it was only borrowed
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

// wantEntries checks that r has this many entries, and that all can be read.
func (s *Store) wantEntries(t *testing.T, r pebble.Reader, count int) {
	t.Helper()
	if all, err := s.entriesIn(r); len(all) != count || err != nil {
		t.Errorf("%d entries, not %d: %v", len(all), count, err)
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

// TestAPackedFileThatWasCutIsReportedAtTheStart: a follower reads no messages, and would count as a good copy.
func TestAPackedFileThatWasCutIsReportedAtTheStart(t *testing.T) {
	dir, o := t.TempDir(), smallOptions(t, nil)
	s, err := Open(dir, o)
	must(t, err)
	s.appendEntries(1, 0, 4)
	s.removeEntries(1, 0, 2)
	s.sweepAll(t)
	size := s.values.Size(1)
	must(t, s.Close())
	packed, err := filepath.Glob(filepath.Join(dir, "000001-1*"))
	must(t, err)
	for cut := range int64(2) {
		must(t, os.Truncate(packed[0], size-cut))
		var reported error
		o.Stuck = func(err error) { reported = err }
		s, err = Open(dir, o)
		if must(t, err); errors.Is(reported, ErrDamaged) != (cut > 0) {
			t.Errorf("without %d bytes: %v", cut, reported)
		}
		must(t, s.Close())
	}
}

// TestSalvageGoesPastABadFileOfValues, whose inode cannot be read. A broker does not start then.
func TestSalvageGoesPastABadFileOfValues(t *testing.T) {
	const path = "data/000002.values"
	whole := vfs.NewMem()
	s := openSmall(t, whole)
	s.appendEntries(1, 0, 12)
	must(t, s.Close())
	if _, err := Open("data", Options{FS: badFile{whole, path, -1, syscall.ESTALE}}); !Inaccessible(err) {
		t.Error(err)
	}
	s, err := Open("data", Options{FS: badFile{whole, path, -1, syscall.EIO}, ReadOnly: true, Salvage: true})
	must(t, err)
	for index := range uint64(12) {
		if _, _, err := s.Get(entryKey(1, index)); (err != nil) != (index/4 == 1) || err != nil && !errors.Is(err, ErrDamaged) {
			t.Errorf("entry %d: %v", index, err)
		}
	}
	must(t, s.Close())
}

// TestSalvageRemovesNoValues, although their references are in a log that is lost: it may yet be put back.
func TestSalvageRemovesNoValues(t *testing.T) {
	fs := vfs.NewMem()
	s := openSmall(t, fs)
	s.appendEntries(1, 0, 4)
	must(t, s.Close())
	for _, name := range filesOf(t, fs, ".log") {
		must(t, fs.Remove(name))
	}
	s, err := Open("data", Options{FS: fs, ReadOnly: true, Salvage: true})
	must(t, err)
	s.wantEntries(t, s.DB, 0)
	if must(t, s.Close()); valueBytes(t, fs) != 4*4<<10 {
		t.Errorf("%d bytes are left", valueBytes(t, fs))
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
		must(t, s.free(s.valueFiles.sealedFiles())) // as if the damage had come after they were found sparse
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

// TestAFileStaysIfOnlySomeOfItsExtentsAreKnown: the others may have references.
func TestAFileStaysIfOnlySomeOfItsExtentsAreKnown(t *testing.T) {
	fs := vfs.NewMem()
	s := openSmall(t, fs)
	s.appendEntries(1, 0, 2)
	s.appendEntries(2, 0, 2)
	prefix, _ := keys.SplitEntry(entryKey(2, 0))
	s.set(t, string(keys.Extent(1, prefix)), "damaged")
	must(t, s.Close())
	s = openSmall(t, fs)
	s.removeEntries(1, 0, 2)
	s.sweepAll(t)
	s.wantEntries(t, s.DB, 2)
	must(t, s.Close())
}

// TestEachGenerationHasItsOwnExtent, so that a start finds the entries of a received snapshot in a file that it shares with older ones.
func TestEachGenerationHasItsOwnExtent(t *testing.T) {
	fs := vfs.NewMem()
	s := openSmall(t, fs)
	b := s.NewBatch()
	for number := range uint64(3) {
		b.SetEntry(keys.Generation{Group: 1, Number: number}.Entry(nil, 5), []byte{1}, make([]byte, smallLong))
	}
	b.DeleteRange(entryKey(1, 0), keys.Generations(1, 2))
	s.CommitAndWait(b)
	must(t, s.Close())
	s = openSmall(t, fs)
	s.sweepAll(t)
	s.wantEntries(t, s.DB, 1)
	must(t, s.Close())
}

// TestOnlyAnEntryCanBeAReference: other values may begin with any byte.
func TestOnlyAnEntryCanBeAReference(t *testing.T) {
	s := openSmall(t, vfs.NewMem())
	for _, marker := range []byte{refMarker, plainRefMarker} {
		value := string(append([]byte{marker}, make([]byte, refFixed)...))
		s.set(t, "x", value)
		s.want(t, "x", value)
	}
	must(t, s.Close())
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
	v, err := s.ValueAt(s.DB, it)
	must(t, err)
	if _, err := v.Bytes(); !errors.Is(err, pebble.ErrNotFound) {
		t.Error(err)
	}
	it.Next()
	v, err = s.ValueAt(s.DB, it)
	must(t, err)
	if value, err := v.Bytes(); err != nil || string(value) != "\x01new" {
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

// TestAReferenceWithoutBlockSums is read as a whole, and keeps its file.
func TestAReferenceWithoutBlockSums(t *testing.T) {
	s, key, want := openSmall(t, vfs.NewMem()), entryKey(1, 1), entryValue(1, 100<<10)
	b := s.NewBatch()
	b.SetEntry(key, want[:1], want[1:])
	s.CommitAndWait(b)
	stored, _, err := GetIn(s.DB, key)
	must(t, err)
	b = s.NewBatch()
	b.ReplaceEntry(key, append([]byte{0xff}, stored[1:21]...), want[:1])
	s.CommitAndWait(b)
	s.sweepAll(t)
	v, _, err := s.Lookup(key)
	must(t, err)
	got, err := v.Bytes()
	if _, _, _, inParts := v.InParts(); inParts || !bytes.Equal(got, want) {
		t.Errorf("%.20q, %v, in parts: %v", got, err, inParts)
	}
	must(t, s.Close())
}
