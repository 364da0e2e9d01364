package store

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/warrenmq/warren/store/keys"
)

// flip changes a byte of a file.
func flip(t *testing.T, fs vfs.FS, file string, at int64, mask byte) {
	t.Helper()
	f, err := fs.OpenReadWrite(file, vfs.WriteCategoryUnspecified)
	must(t, err)
	var b [1]byte
	_, err = f.ReadAt(b[:], at)
	must(t, err)
	b[0] ^= mask
	_, err = f.WriteAt(b[:], at)
	must(t, err)
	must(t, f.Close())
}

// filesOf gives the files of a directory with an ending.
func filesOf(t *testing.T, fs vfs.FS, ending string) (files []string) {
	t.Helper()
	names, err := fs.List("data")
	must(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, ending) {
			files = append(files, path.Join("data", name))
		}
	}
	return files
}

// copyOf is a file system with the same content.
func copyOf(fs *vfs.MemFS) *vfs.MemFS {
	return fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
}

// TestAFlippedByteInTheLogIsFound, wherever it is: also in the last record, behind which nothing says that it was synced.
// The directory stays as it was, so that a copy of the file can be put back.
func TestAFlippedByteInTheLogIsFound(t *testing.T) {
	every := int64(1) // bytes from one that is flipped to the next
	if testing.Short() {
		every = 7
	}
	whole := vfs.NewCrashableMem()
	s := openAt(t, whole)
	for i := range 5 {
		s.set(t, fmt.Sprint("x", i), strings.Repeat("abcdefg", i+1))
	}
	killed := copyOf(whole)
	must(t, s.Close())
	for end, fs := range map[string]*vfs.MemFS{"killed": killed, "closed": copyOf(whole)} {
		logs, err := readWALs(fs, "data")
		must(t, err)
		last := logs[len(logs)-1]
		if last.Damage != nil || last.Records < 5 {
			t.Fatalf("%s: %+v", end, last)
		}
		for at := int64(0); at < last.Whole; at += every {
			damaged := copyOf(fs)
			flip(t, damaged, last.Path, at, 1<<(at%8))
			s, err := Open("data", Options{FS: damaged})
			if err == nil { // a byte that nobody reads
				for i := range 5 {
					s.want(t, fmt.Sprint("x", i), strings.Repeat("abcdefg", i+1))
				}
				must(t, s.Close())
				continue
			}
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), last.Path+", offset ") {
				t.Errorf("%s, byte %d of %d: %v", end, at, last.Whole, err)
			}
			flip(t, damaged, last.Path, at, 1<<(at%8))
			s, err = Open("data", Options{FS: damaged})
			if err != nil {
				t.Fatalf("%s: with the file as it was: %v", end, err)
			}
			s.want(t, "x4", strings.Repeat("abcdefg", 5))
			must(t, s.Close())
		}
	}
}

// TestATornEndIsNoDamage: what was being written when the power went away was promised to nobody.
func TestATornEndIsNoDamage(t *testing.T) {
	torn, seeds := 0, uint64(50)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		fs := vfs.NewCrashableMem()
		var left *vfs.MemFS
		var fails atomic.Bool
		s := openAt(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && path.Ext(op.Path) == ".log" && fails.CompareAndSwap(true, false) {
				left = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seed, 1))})
			}
			return nil
		})))
		s.set(t, "x1", "one")
		fails.Store(true) // the power, between the next write and its sync
		s.set(t, "y", strings.Repeat("z", 100_000))
		must(t, s.Close())
		s = openAt(t, left)
		s.want(t, "x1", "one")
		if _, whole, err := s.Get([]byte("y")); err == nil && !whole {
			torn++
		}
		must(t, s.Close())
	}
	if torn == 0 {
		t.Error("no log was torn")
	}
}

// TestALogThatIsTooShortIsRefused, unless the operator takes the loss by removing the mark.
func TestALogThatIsTooShortIsRefused(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	s.set(t, "x1", "one")
	old := copyOf(fs)
	s.set(t, "x2", "two")
	newer := copyOf(fs)
	must(t, s.Close())
	mark := path.Join("data", keys.SyncedFile)
	copyFile(t, newer, old, mark)
	_, err := Open("data", Options{FS: old})
	if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "writes that were confirmed are missing") {
		t.Fatal(err)
	}
	must(t, old.Remove(mark))
	s = openAt(t, old)
	s.want(t, "x1", "one")
	must(t, s.Close())
	flip(t, newer, mark, 3, 0x10)
	if _, err := Open("data", Options{FS: newer}); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), mark) {
		t.Error(err)
	}
}

func copyFile(t *testing.T, from, to vfs.FS, name string) {
	t.Helper()
	dst, err := to.Create(name, vfs.WriteCategoryUnspecified)
	must(t, err)
	_, err = dst.Write(read(t, from, name))
	must(t, errors.Join(err, dst.Close()))
}

func read(t *testing.T, fs vfs.FS, name string) []byte {
	t.Helper()
	f, err := fs.Open(name)
	must(t, err)
	data, err := io.ReadAll(f)
	must(t, errors.Join(err, f.Close()))
	return data
}

// number is how Pebble calls a file.
func number(file string) string { return strings.TrimSuffix(path.Base(file), path.Ext(file)) }

var flushedOnce *vfs.MemFS

// flushed gives a copy of a closed directory whose values are all in tables and blob files.
func flushed(t *testing.T) (whole *vfs.MemFS, count int, value func(int) string) {
	t.Helper()
	count, value = 2000, func(i int) string { return strings.Repeat(fmt.Sprintf("%06d", i), 500) }
	if flushedOnce == nil {
		fs := vfs.NewCrashableMem()
		s := openAt(t, fs)
		for i := range count {
			s.set(t, fmt.Sprintf("x%06d", i), value(i))
		}
		must(t, s.DB.Flush())
		must(t, s.Close())
		flushedOnce = fs
	}
	return copyOf(flushedOnce), count, value
}

// TestAFlippedByteInATableIsFound: reading what lies there says file and block, and everything else is read as before.
func TestAFlippedByteInATableIsFound(t *testing.T) {
	whole, count, value := flushed(t)
	for _, ending := range []string{".sst", ".blob"} {
		files := filesOf(t, whole, ending)
		if len(files) == 0 {
			t.Fatalf("no %s among %q", ending, filesOf(t, whole, ""))
		}
		fs := copyOf(whole)
		info, err := fs.Stat(files[0])
		must(t, err)
		flip(t, fs, files[0], info.Size()/2, 0x40)
		var said []string
		s, err := Open("data", Options{FS: fs, Log: func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) }})
		must(t, err)
		bad := 0
		for i := range count {
			got, ok, err := s.Get(fmt.Appendf(nil, "x%06d", i))
			switch {
			case err == nil && ok && string(got) == value(i):
			case errors.Is(err, ErrDamaged) && strings.Contains(err.Error(), number(files[0])) && strings.Contains(err.Error(), "block "):
				bad++
			default:
				t.Fatalf("%s, key %d: %.20q %v %v", ending, i, got, ok, err)
			}
		}
		if bad == 0 || ending == ".blob" && bad == count {
			t.Errorf("%s: %d of %d values cannot be read", ending, bad, count)
		}
		must(t, s.Close())
		if ending == ".sst" && (len(said) == 0 || !strings.Contains(said[0], files[0])) || len(said) > 10 {
			t.Errorf("%s: the log says %q", ending, said)
		}
	}
}

// TestAMissingBlobFileIsReportedAtTheStart, though nobody reads it.
func TestAMissingBlobFileIsReportedAtTheStart(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	s.set(t, "x", strings.Repeat("x", 3000))
	must(t, s.DB.Flush())
	must(t, s.DB.Compact(t.Context(), []byte("a"), []byte("z"), false))
	must(t, s.Close())
	for _, missing := range []bool{false, true} {
		if missing {
			must(t, fs.Remove(filesOf(t, fs, ".blob")[0]))
		}
		var reported atomic.Bool
		s, err := Open("data", Options{FS: fs, Stuck: func(error) { reported.Store(true) }})
		must(t, err)
		if reported.Load() != missing {
			t.Errorf("missing: %v, reported: %v", missing, reported.Load())
		}
		must(t, s.Close())
	}
}

// TestDamageInALargeValueIsFoundAtOnce: a search for the bit that was flipped would take minutes.
func TestDamageInALargeValueIsFoundAtOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	fs := realFiles(t)
	s := openAt(t, fs)
	large := make([]byte, 16<<20)
	for i := range large {
		large[i] = byte(i * i >> 7)
	}
	s.set(t, "large", string(large))
	must(t, s.DB.Flush())
	must(t, s.Close())
	name := filesOf(t, fs, ".blob")[0]
	info, err := fs.Stat(name)
	must(t, err)
	flip(t, fs, name, info.Size()/2, 0x40)
	s, err = Open("data", Options{FS: fs})
	must(t, err)
	for range 20 {
		if _, _, err := s.Get([]byte("large")); !errors.Is(err, ErrDamaged) {
			t.Fatalf("a value that is not what was written: %v", err)
		}
	}
	must(t, s.Close())
}

// TestAFileThatIsWrittenAnew: values that nobody needs any more make Pebble write the rest of their file anew. If some of that is damaged, the
// rest goes on being served from the old file.
func TestAFileThatIsWrittenAnew(t *testing.T) {
	whole, count, value := flushed(t)
	for _, damaged := range []bool{false, true} {
		fs := copyOf(whole)
		if damaged {
			name := filesOf(t, fs, ".blob")[0]
			info, err := fs.Stat(name)
			must(t, err)
			flip(t, fs, name, info.Size()*3/4, 0x40)
		}
		var met atomic.Bool
		s, err := Open("data", Options{FS: fs, Stuck: func(error) { met.Store(true) }})
		must(t, err)
		for i := 1; i < count; i += 2 {
			must(t, s.DB.Delete(fmt.Appendf(nil, "x%06d", i), pebble.NoSync))
		}
		must(t, s.DB.Flush())
		must(t, s.DB.Compact(t.Context(), []byte("x"), []byte("y"), false))
		until(t, "the file is written anew", func() bool { // Pebble looks for something to do behind each flush
			s.set(t, "z", value(0))
			must(t, s.DB.Flush())
			return met.Load() || s.DB.Metrics().Compact.BlobFileRewriteCount > 0
		})
		bad := 0
		for i := 0; i < count; i += 2 {
			if got, ok, err := s.Get(fmt.Appendf(nil, "x%06d", i)); errors.Is(err, ErrDamaged) {
				bad++
			} else if err != nil || !ok || string(got) != value(i) {
				t.Fatalf("key %d: %.20q %v %v", i, got, ok, err)
			}
		}
		if damaged != met.Load() || damaged != (bad > 0) || bad > count/20 {
			t.Errorf("damaged is %v, and it is met: %v; %d values cannot be read", damaged, met.Load(), bad)
		}
		must(t, s.Close())
	}
}

// TestWhatCannotBeWrittenAnew is not tried again.
func TestWhatCannotBeWrittenAnew(t *testing.T) {
	for _, c := range []struct {
		err   error
		stops bool
	}{{nil, false}, {pebble.ErrCancelledCompaction, false}, {io.ErrUnexpectedEOF, true}} {
		var d disk
		var l pebble.EventListener
		d.listen(&l, t.Logf)
		if l.BlobFileRewriteEnd(pebble.BlobFileRewriteInfo{Err: c.err}); d.blobs.damaged.Load() != c.stops {
			t.Errorf("after %v nothing is written anew: %v", c.err, !c.stops)
		}
	}
}

// until tries again and again.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	again, late := time.NewTicker(50*time.Millisecond), time.After(time.Minute)
	defer again.Stop()
	for !holds() {
		select {
		case <-again.C:
		case <-late:
			t.Fatalf("not within a minute: %s", what)
		}
	}
}

// TestVerifyNamesEveryDamagedFile, and salvage shows what stands before the damage of a log.
func TestVerifyNamesEveryDamagedFile(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	for i := range 500 {
		s.set(t, fmt.Sprintf("x%06d", i), strings.Repeat(fmt.Sprint(i), 30))
	}
	must(t, s.DB.Flush())
	for i := range 10 {
		s.set(t, fmt.Sprintf("y%06d", i), strings.Repeat("y", 1000))
	}
	killed := copyOf(fs)
	must(t, s.Close())
	whole, err := Verify(killed, "data")
	must(t, err)
	if len(whole.Damage) != 0 || whole.Tables == 0 || whole.Records < 10 {
		t.Errorf("%+v", whole)
	}
	logs, err := readWALs(killed, "data")
	must(t, err)
	table, log := filesOf(t, killed, ".sst")[0], logs[len(logs)-1]
	info, err := killed.Stat(table)
	must(t, err)
	flip(t, killed, table, info.Size()/2, 1)
	flip(t, killed, log.Path, log.Whole/2, 1)
	found, err := Verify(killed, "data")
	must(t, err)
	if text := fmt.Sprint(found.Damage); len(found.Damage) != 2 || !strings.Contains(text, table) || !strings.Contains(text, log.Path+", offset ") {
		t.Errorf("%q", text)
	}
	if _, err := Open("data", Options{FS: killed, ReadOnly: true}); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
	s, err = Open("data", Options{FS: killed, ReadOnly: true, Salvage: true})
	must(t, err)
	s.want(t, "y000000", strings.Repeat("y", 1000))
	if _, ok, err := s.Get([]byte("y000009")); ok || err != nil {
		t.Error(ok, err)
	}
	must(t, s.Close())
}

// TestASectorThatCannotBeRead is damage like any other: what lies elsewhere is served, and nothing ends the process.
func TestASectorThatCannotBeRead(t *testing.T) {
	whole, count, value := flushed(t)
	for _, ending := range []string{".sst", ".blob"} {
		name := filesOf(t, whole, ending)[0]
		info, err := whole.Stat(name)
		must(t, err)
		bad := func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt && op.Path == name && op.Offset > info.Size()*3/8 && op.Offset < info.Size()/2 {
				return &os.PathError{Op: "read", Path: name, Err: syscall.EIO}
			}
			return nil
		}
		s, err := Open("data", Options{
			FS: errorfs.Wrap(copyOf(whole), errorfs.InjectorFunc(bad)), Fatal: func(err error) { t.Errorf("%s: it ends the process: %v", ending, err) },
		})
		must(t, err)
		lost := 0
		for i := range count {
			got, ok, err := s.Get(fmt.Appendf(nil, "x%06d", i))
			switch {
			case err == nil && ok && string(got) == value(i):
			case errors.Is(err, ErrDamaged) && strings.Contains(err.Error(), number(name)):
				lost++
			default:
				t.Fatalf("%s, key %d: %.20q %v %v", ending, i, got, ok, err)
			}
		}
		if lost == 0 || lost == count {
			t.Errorf("%s: %d of %d values cannot be read", ending, lost, count)
		}
		must(t, s.Close())
	}
	var met error
	l := listener(func(err error) { met = err }, &failure{fatal: func(err error) { t.Errorf("it ends the process: %v", err) }}, &badBlocks{})
	if l.BackgroundError(fmt.Errorf("compacting: %w", &os.PathError{Op: "read", Path: "x.sst", Err: syscall.EIO})); !errors.Is(met, ErrDamaged) {
		t.Errorf("what puts the files in order meets %v", met)
	}
}

// TestAMarkThatNeverReachedTheDiskIsNoDamage: it is not synced, and after a power cut some file systems have its size without its content.
func TestAMarkThatNeverReachedTheDiskIsNoDamage(t *testing.T) {
	for _, size := range []int{0, syncedSize} {
		fs := vfs.NewMem()
		s := openAt(t, fs)
		s.set(t, "x", "one")
		must(t, s.Close())
		mark, err := fs.Create(path.Join("data", keys.SyncedFile), vfs.WriteCategoryUnspecified)
		must(t, err)
		_, err = mark.Write(make([]byte, size))
		must(t, errors.Join(err, mark.Close()))
		s = openAt(t, fs)
		s.want(t, "x", "one")
		must(t, s.Close())
	}
}
