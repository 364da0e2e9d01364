package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// lossCount is how many values the directory of these tests has.
const lossCount = 300

func lossValue(i int) string { return strings.Repeat(fmt.Sprintf("%06d", i), 60) }

// populated makes a directory with files of each kind, as a stop and as a kill leave it.
func populated(t *testing.T) (stopped, killed *vfs.MemFS) {
	t.Helper()
	fs := vfs.NewCrashableMem()
	for life := range 3 { // more than one manifest, and logs that were used again
		s := openAt(t, fs)
		for i := life * lossCount / 3; i < (life+1)*lossCount/3; i++ {
			s.set(t, fmt.Sprintf("x%06d", i), lossValue(i))
			if i%50 == 0 {
				must(t, s.DB.Flush())
			}
		}
		if life == 2 {
			killed = copyOf(fs)
		}
		must(t, s.Close())
	}
	return copyOf(fs), killed
}

// damages are what may happen to a file.
var damages = map[string]func(t *testing.T, fs vfs.FS, file string){
	"removed": func(t *testing.T, fs vfs.FS, file string) { must(t, fs.Remove(file)) },
	"emptied": func(t *testing.T, fs vfs.FS, file string) { shorten(t, fs, file, 0) },
	"cut":     func(t *testing.T, fs vfs.FS, file string) { shorten(t, fs, file, 2) },
}

// shorten leaves the first part of a file: a half, a third; or nothing.
func shorten(t *testing.T, fs vfs.FS, file string, part int) {
	t.Helper()
	data := read(t, fs, file)
	if part > 0 {
		data = data[:len(data)/part]
	} else {
		data = nil
	}
	f, err := fs.Create(file, vfs.WriteCategoryUnspecified)
	must(t, err)
	_, err = f.Write(data)
	must(t, errors.Join(err, f.Close()))
}

func list(t *testing.T, fs vfs.FS, dir string) []string {
	t.Helper()
	names, err := fs.List(dir)
	must(t, err)
	slices.Sort(names)
	return names
}

// TestNoFileIsLostInSilence: whichever file is missing, empty or too short, either the directory is refused and left as it is, or
// everything in it is read, but for what is said to be damaged. What cannot be read is what verify finds.
func TestNoFileIsLostInSilence(t *testing.T) {
	stopped, killed := populated(t)
	for end, whole := range map[string]*vfs.MemFS{"stopped": stopped, "killed": killed} {
		if testing.Short() && end == "killed" {
			continue
		}
		for _, name := range list(t, whole, "data") {
			for how, damage := range damages {
				t.Run(end+"/"+name+"/"+how, func(t *testing.T) {
					fs := copyOf(whole)
					damage(t, fs, path.Join("data", name))
					lookAt(t, fs)
				})
			}
		}
	}
}

func lookAt(t *testing.T, fs *vfs.MemFS) {
	t.Helper()
	found, err := Verify(fs, "data")
	must(t, err)
	before := list(t, fs, "data")
	s, err := Open("data", Options{FS: fs, Fatal: func(err error) { t.Errorf("fatal: %v", err) }})
	if err != nil {
		if after := list(t, fs, "data"); !errors.Is(err, ErrDamaged) || strings.Contains(err.Error(), "\n") || !slices.Equal(before, after) {
			t.Errorf("it is refused with %v; %q became %q", err, before, after)
		}
		if len(found.Damage) == 0 {
			t.Errorf("verify finds nothing, and it is refused with %v", err)
		}
		return
	}
	lost := s.lost(t)
	if (lost > 0) != (len(found.Damage) > 0) {
		t.Errorf("%d values are lost, and verify finds %v", lost, found.Damage)
	}
	for i := 0; i < lossCount; i += 2 { // work for what goes on behind it
		b := s.NewBatch()
		b.Delete(fmt.Appendf(nil, "x%06d", i))
		s.CommitLazily(b)
	}
	must(t, s.DB.Flush())
	if err := s.DB.Compact(t.Context(), []byte("a"), []byte("z"), false); Explain(err) != nil && !errors.Is(Explain(err), ErrDamaged) {
		t.Errorf("putting it in order: %v", err)
	}
	s.set(t, "y", "after")
	s.want(t, "y", "after")
	must(t, s.Close())
}

// lost counts what cannot be read any more; everything else is what it was.
func (s *Store) lost(t *testing.T) (lost int) {
	t.Helper()
	for i := range lossCount {
		value, ok, err := s.Get(fmt.Appendf(nil, "x%06d", i))
		switch {
		case errors.Is(err, ErrDamaged):
			lost++
		case err != nil || !ok || string(value) != lossValue(i):
			t.Fatalf("value %d is %.20q, %v, %v", i, value, ok, err)
		}
	}
	return lost
}

// unflushed makes a directory as a kill leaves it while a flush is slow: the values are in three files of the log. With another, a fourth has been
// begun.
func unflushed(t *testing.T, another bool) *vfs.MemFS {
	t.Helper()
	fs, slow := vfs.NewCrashableMem(), make(chan struct{})
	s := openAt(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && (path.Ext(op.Path) == ".sst" || path.Ext(op.Path) == blobEnding) {
			<-slow
		}
		return nil
	})))
	for i := range lossCount {
		s.set(t, fmt.Sprintf("x%06d", i), lossValue(i))
		if done := i + 1; done%(lossCount/3) == 0 && (another || done < lossCount) {
			_, err := s.DB.AsyncFlush()
			must(t, err)
		}
	}
	killed := copyOf(fs)
	close(slow)
	must(t, s.Close())
	return killed
}

// TestNoOlderLogIsLostInSilence, whether or not anything was written to the newest.
func TestNoOlderLogIsLostInSilence(t *testing.T) {
	for _, another := range []bool{false, true} {
		whole := unflushed(t, another)
		for _, file := range filesOf(t, whole, ".log") {
			for how, damage := range damages {
				t.Run(fmt.Sprint(another, "/", path.Base(file), "/", how), func(t *testing.T) {
					fs := copyOf(whole)
					damage(t, fs, file)
					lookAt(t, fs)
				})
			}
		}
	}
}

// TestTheOldestLogIsNotLostInSilence after a compaction. The manifest then knows of writes that are only in the log.
func TestTheOldestLogIsNotLostInSilence(t *testing.T) {
	for _, flushed := range []bool{false, true} { // without a flush since the start, the manifest names a log that never existed
		fs := vfs.NewCrashableMem()
		s := openAt(t, fs)
		s.set(t, "a", "1")
		must(t, s.Close())
		s = openAt(t, fs)
		compact := func() { must(t, s.DB.Compact(t.Context(), []byte("a"), []byte("b"), false)) }
		if flushed {
			compact()
			s.set(t, "a", "2")
			must(t, s.DB.Flush())
		}
		oldest := s.disk.log.Load().name
		for i := range lossCount {
			s.set(t, fmt.Sprintf("x%06d", i), lossValue(i))
		}
		s.beginLog(t, "")
		s.set(t, "z", "")
		compact()
		killed := copyOf(fs)
		must(t, s.Close())
		must(t, openAt(t, copyOf(killed)).Close())
		for how, damage := range damages {
			t.Run(fmt.Sprint(flushed, "/", how), func(t *testing.T) {
				fs := copyOf(killed)
				damage(t, fs, oldest)
				lookAt(t, fs)
			})
		}
	}
}

// TestALogWithOneWriteIsNotLostInSilence, although that write has begun the file, and the flush of the one before knows of it.
func TestALogWithOneWriteIsNotLostInSilence(t *testing.T) {
	whole, written := vfs.NewCrashableMem(), make(chan struct{})
	s, err := Open("data", Options{MemTableBytes: 64 << 10, FS: errorfs.Wrap(whole, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && path.Ext(op.Path) == ".sst" {
			<-written
		}
		return nil
	}))})
	must(t, err)
	for first := s.disk.log.Load(); s.disk.log.Load() == first; {
		s.set(t, "z", strings.Repeat("z", 10<<10))
	}
	close(written)
	must(t, s.Close())
	for how, damage := range damages {
		fs := copyOf(whole)
		damage(t, fs, s.disk.log.Load().name)
		if s, err := Open("data", Options{FS: fs}); err == nil {
			t.Error(how, "and the directory opens", s.Close())
		}
	}
}

// TestTheMarkNamesNoLogWithoutRecords: a start would take that file for one that was emptied.
func TestTheMarkNamesNoLogWithoutRecords(t *testing.T) {
	s := openAt(t, vfs.NewMem())
	defer s.Close()
	s.set(t, "a", "1")
	written := s.disk.log.Load().number
	must(t, errors.Join(s.DB.Flush(), s.DB.Flush()))
	if named := s.disk.recorded.Load(); named != written {
		t.Errorf("the write is in file %d, and the mark would name %d", written, named)
	}
}

// TestAnOlderLogWithoutRecordsIsNoDamage: the first write after a flush may not fit into the memtable, and begin another file.
func TestAnOlderLogWithoutRecordsIsNoDamage(t *testing.T) {
	fs := vfs.NewMem()
	s := openAt(t, fs)
	must(t, s.DB.Flush())
	s.set(t, slices.Repeat([]string{"z", "1"}, 10000)...)
	must(t, s.Close())
	if logs := filesOf(t, fs, ".log"); len(logs) != 2 {
		t.Fatalf("the logs are %q", logs)
	}
	s = openAt(t, fs)
	s.want(t, "z", "1")
	must(t, s.Close())
}

// TestALostMarkerIsMadeAnew as the refusal says: all is there again.
func TestALostMarkerIsMadeAnew(t *testing.T) {
	stopped, killed := populated(t)
	advice := regexp.MustCompile(`make an empty one called (\S+)$`)
	for _, whole := range []*vfs.MemFS{stopped, killed} {
		for _, marker := range []string{manifestMarker, formatMarker} {
			fs := copyOf(whole)
			for _, name := range list(t, fs, "data") {
				if strings.HasPrefix(name, markerPrefix+marker) {
					must(t, fs.Remove(path.Join("data", name)))
				}
			}
			_, err := Open("data", Options{FS: fs})
			if err == nil || !advice.MatchString(err.Error()) {
				t.Fatalf("without its marker: %v", err)
			}
			f, err := fs.Create(path.Join("data", advice.FindStringSubmatch(err.Error())[1]), vfs.WriteCategoryUnspecified)
			must(t, err)
			must(t, f.Close())
			s := openAt(t, fs)
			if lost := s.lost(t); lost > 0 {
				t.Errorf("%d values are lost", lost)
			}
			must(t, s.Close())
		}
	}
}

// TestAManifestThatEndsTooSoon, or cannot be read from some place on, would have Pebble remove the tables that it no longer names.
func TestAManifestThatEndsTooSoon(t *testing.T) {
	stopped, killed := populated(t)
	for end, whole := range map[string]*vfs.MemFS{"stopped": stopped, "killed": killed} {
		name, err := atomicfs.ReadMarker(whole, "data", manifestMarker)
		must(t, err)
		file := path.Join("data", name)
		data := read(t, whole, file)
		for at := 1; at < len(data); at += 29 {
			for how, damage := range map[string]func(fs *vfs.MemFS){
				"cut": func(fs *vfs.MemFS) {
					f, err := fs.Create(file, vfs.WriteCategoryUnspecified)
					must(t, err)
					_, err = f.Write(data[:at])
					must(t, errors.Join(err, f.Close()))
				},
				"flipped": func(fs *vfs.MemFS) { flip(t, fs, file, int64(at), 4) },
			} {
				t.Run(fmt.Sprint(end, "/", how, "/", at), func(t *testing.T) {
					fs := copyOf(whole)
					damage(fs)
					lookAt(t, fs)
				})
			}
		}
	}
}

// TestACrashAtAnyMomentIsNoDamage: while logs are begun, emptied into tables and removed, and tables put in order, every state that a power
// failure may leave opens, with all that was synced.
func TestACrashAtAnyMomentIsNoDamage(t *testing.T) {
	fs := vfs.NewCrashableMem()
	random := rand.New(rand.NewPCG(1, 1))
	o := Options{FS: fs, MemTableBytes: 64 << 10, Fatal: func(err error) { t.Error(err) }}
	synced, lives := 0, 4
	if testing.Short() {
		lives = 2
	}
	for range lives {
		s, err := Open("data", o)
		must(t, err)
		for range 5 {
			for range 120 {
				s.set(t, fmt.Sprintf("x%06d", synced), lossValue(synced))
				synced++
			}
			left := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: random.IntN(101), RNG: random})
			o := o
			o.FS = left
			after, err := Open("data", o)
			must(t, err)
			for i := range synced {
				after.want(t, fmt.Sprintf("x%06d", i), lossValue(i))
			}
			must(t, after.Close())
		}
		must(t, s.Close())
	}
}

// crashingLife starts a store, writes the values from synced on, and stops it. It returns what a crash at any of its writes has left, and
// how many values were synced by then.
func crashingLife(t *testing.T, fs *vfs.MemFS, synced int, random *rand.Rand) (left *vfs.MemFS, then int) {
	t.Helper()
	var mu sync.Mutex
	count, writes := random.IntN(4), 0
	disk, chance := newUnorderedDisk(fs), rand.New(rand.NewPCG(random.Uint64(), 1))
	s, err := Open("data", Options{MemTableBytes: 1 << 20, FS: errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			if writes++; chance.IntN(writes) == 0 {
				left, then = disk.cut(50*chance.IntN(3), chance), synced
			}
		}
		return nil
	}))})
	must(t, err)
	for i := range synced {
		s.want(t, fmt.Sprintf("x%06d", i), lossValue(i))
	}
	for range count {
		s.set(t, fmt.Sprintf("x%06d", synced), lossValue(synced), "z", strings.Repeat("z", random.IntN(2)*random.IntN(400<<10)))
		mu.Lock()
		synced++
		mu.Unlock()
		if random.IntN(4) == 0 {
			must(t, s.DB.Flush())
		}
	}
	must(t, s.Close())
	return left, then
}

// TestCrashesThatFollowEachOtherAreNoDamage, also while the store starts or stops.
func TestCrashesThatFollowEachOtherAreNoDamage(t *testing.T) {
	seeds := uint64(8)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		fs, synced, random := vfs.NewCrashableMem(), 0, rand.New(rand.NewPCG(seed, 1))
		for range 20 {
			fs, synced = crashingLife(t, fs, synced, random)
		}
	}
}

// TestAWriteOfAnySizeCounts: the mark says how far the log was synced, whether the write was small or Pebble has taken it for a memtable.
// Without files of the log the directory is refused, unless nothing was in them that is not in a table.
func TestAWriteOfAnySizeCounts(t *testing.T) {
	for _, size := range []int{10, 20 << 10, 40 << 10, 600 << 10} {
		fs, value := vfs.NewCrashableMem(), strings.Repeat("2", size)
		s, err := Open("data", Options{FS: fs, MemTableBytes: 64 << 10})
		must(t, err)
		s.set(t, "x1", "one")
		s.set(t, "x2", value)
		killed := copyOf(fs)
		must(t, s.Close())
		logs, err := readWALs(killed, "data")
		must(t, err)
		known, err := readManifest(killed, "data")
		must(t, err)
		reach := known.next
		for i := range logs {
			reach = max(reach, logs[i].End)
		}
		if promised, err := readSynced(killed, "data"); err != nil || promised.end != reach {
			t.Errorf("%d octets: synced is up to %d, and the mark says %d, %v", size, reach, promised.end, err)
		}
		for lost := range logs {
			without := copyOf(killed)
			for _, l := range logs[lost:] {
				must(t, without.Remove(l.Path))
			}
			found, err := Verify(without, "data")
			must(t, err)
			s, err := Open("data", Options{FS: without})
			if (err != nil) != (len(found.Damage) > 0) || err != nil && !errors.Is(err, ErrDamaged) {
				t.Errorf("%d octets, without %d files: %v, and verify finds %v", size, len(logs)-lost, err, found.Damage)
			}
			if err == nil {
				s.want(t, "x1", "one", "x2", value)
				must(t, s.Close())
			}
		}
	}
}
