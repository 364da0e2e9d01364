package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/meter"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openAt opens a directory on a file system in memory.
func openAt(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s, err := Open("data", Options{FS: fs, Fatal: func(err error) { t.Error(err) }, Log: t.Logf})
	must(t, err)
	return s
}

// set commits pairs, and waits until they are on the disk.
func (s *Store) set(t *testing.T, pairs ...string) {
	t.Helper()
	b := s.NewBatch()
	for i := 0; i < len(pairs); i += 2 {
		b.Set([]byte(pairs[i]), []byte(pairs[i+1]))
	}
	done := make(chan struct{})
	s.Commit(b, func() { close(done) })
	<-done
}

func (s *Store) want(t *testing.T, pairs ...string) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if value, ok, err := s.Get([]byte(pairs[i])); err != nil || !ok || string(value) != pairs[i+1] {
			t.Errorf("%s is %.40q, %v, %v", pairs[i], value, ok, err)
		}
	}
}

func TestWhatWasCommittedIsThereAgain(t *testing.T) {
	fs := vfs.NewMem()
	s := openAt(t, fs)
	s.set(t, "x1", "one", "x2", "")
	lazy := s.NewBatch()
	lazy.Set([]byte("x3"), []byte("three"))
	s.CommitLazily(lazy)
	s.want(t, "x1", "one", "x2", "", "x3", "three")
	if _, ok, err := s.Get([]byte("x4")); ok || err != nil {
		t.Error(ok, err)
	}
	must(t, s.Close())
	must(t, s.Close())
	s = openAt(t, fs)
	s.want(t, "x1", "one", "x2", "", "x3", "three")
	must(t, s.Close())
}

// TestCommitsCallBackInOrder, whoever commits.
func TestCommitsCallBackInOrder(t *testing.T) {
	s := openAt(t, vfs.NewMem())
	var mu sync.Mutex
	called := map[int][]int{}
	var all sync.WaitGroup
	for who := range 4 {
		all.Go(func() {
			for i := range 300 {
				b := s.NewBatch()
				b.Set(fmt.Appendf(nil, "x%d.%d", who, i), nil)
				s.Commit(b, func() {
					mu.Lock()
					defer mu.Unlock()
					called[who] = append(called[who], i)
				})
			}
		})
	}
	all.Wait()
	must(t, s.Close())
	for who := range 4 {
		if len(called[who]) != 300 || !slices.IsSorted(called[who]) {
			t.Errorf("%d: %v", who, called[who])
		}
	}
	s.Commit(nil, func() { t.Error("a closed store says that something lasts") })
}

// TestNobodyCommitsWhileTheStoreIsHeld, until it is let go, or has been held for as long as it may.
func TestNobodyCommitsWhileTheStoreIsHeld(t *testing.T) {
	s := openAt(t, vfs.NewMem())
	s.set(t, "x", "before")
	commit := func(value string) (done chan struct{}) {
		done = make(chan struct{})
		go func() {
			s.set(t, "x", value)
			close(done)
		}()
		return done
	}
	end := s.Hold(time.Hour)
	done := commit("behind")
	s.want(t, "x", "before")
	if !end() || end() {
		t.Error("whether it was held is not told")
	}
	<-done
	s.want(t, "x", "behind")
	end = s.Hold(time.Millisecond)
	<-commit("too late")
	if end() {
		t.Error("it was not held all the time")
	}
	must(t, s.Close())
}

func TestADirectoryIsHeldAgainstOthers(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, Options{})
	must(t, err)
	for _, readOnly := range []bool{false, true} {
		if _, err := Open(dir, Options{ReadOnly: readOnly}); !errors.Is(err, ErrInUse) || !strings.Contains(err.Error(), dir) {
			t.Error(err)
		}
	}
	must(t, s.Close())
	s, err = Open(dir, Options{})
	must(t, err)
	must(t, s.Close())
}

// writeVersion makes a directory of another format.
func writeVersion(t *testing.T, fs vfs.FS, version []byte) {
	t.Helper()
	s := openAt(t, fs)
	s.set(t, "x", "y")
	b := s.NewBatch()
	if version == nil {
		b.Delete(keys.FormatVersion)
	} else {
		b.Set(keys.FormatVersion, version)
	}
	s.CommitLazily(b)
	must(t, s.Close())
}

func TestFormatVersions(t *testing.T) {
	number := func(n uint32) []byte { return binary.LittleEndian.AppendUint32(nil, n) }
	for _, c := range []struct {
		version []byte
		says    string // "": it opens
		stays   format.Version
	}{
		{number(1), "", format.V2},
		{number(2), "", format.V2}, // until its upgrade is finalised
		{number(uint32(format.Newest)), "", format.Newest},
		{number(uint32(format.Newest) + 1), "a newer Warren has written", 0},
		{number(0), "no longer knows", 0},
		{[]byte{1}, "the format version is 01", 0},
		{nil, "Warren did not write it", 0},
	} {
		fs := vfs.NewMem()
		writeVersion(t, fs, c.version)
		for _, readOnly := range []bool{true, false} {
			s, err := Open("data", Options{FS: fs, ReadOnly: readOnly})
			if c.says == "" {
				must(t, err)
				s.want(t, "x", "y")
				must(t, s.Close())
				continue
			}
			if err == nil || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "\n") {
				t.Errorf("version %x: %v", c.version, err)
			}
		}
		if c.says == "" {
			s := openAt(t, fs)
			s.want(t, string(keys.FormatVersion), string(number(uint32(c.stays))))
			must(t, s.Close())
		}
	}
}

func TestReadOnlyChangesNothing(t *testing.T) {
	fs := vfs.NewMem()
	if _, err := Open("data", Options{FS: fs, ReadOnly: true}); err == nil {
		t.Error("what is not there was opened")
	}
	s := openAt(t, fs)
	s.set(t, "x", "y")
	must(t, s.Close())
	before, err := fs.List("data")
	must(t, err)
	s, err = Open("data", Options{FS: fs, ReadOnly: true})
	must(t, err)
	s.want(t, "x", "y")
	must(t, s.Close())
	after, err := fs.List("data")
	must(t, err)
	slices.Sort(before)
	slices.Sort(after)
	if !slices.Equal(before, after) {
		t.Errorf("%q became %q", before, after)
	}
}

// TestACheckpointIsADirectoryOfItsOwn: what is committed afterwards is not in it.
func TestACheckpointIsADirectoryOfItsOwn(t *testing.T) {
	fs := vfs.NewMem()
	s := openAt(t, fs)
	s.set(t, "x1", "one")
	lazy := s.NewBatch()
	lazy.Set([]byte("x2"), []byte("two"))
	s.CommitLazily(lazy)
	must(t, s.Checkpoint("copy"))
	s.set(t, "x3", "three")
	if err := s.Checkpoint("copy"); err == nil {
		t.Error("a copy was overwritten")
	}
	must(t, s.Close())
	c, err := Open("copy", Options{FS: fs})
	must(t, err)
	c.want(t, "x1", "one", "x2", "two")
	if _, ok, err := c.Get([]byte("x3")); ok || err != nil {
		t.Error(ok, err)
	}
	must(t, c.Close())
}

// TestACheckpointSharesNothing: whatever becomes of the original's files, the copy is whole.
func TestACheckpointSharesNothing(t *testing.T) {
	fs, value := vfs.NewMem(), strings.Repeat("value", 200)
	s := openAt(t, fs)
	s.set(t, "x1", value)
	must(t, s.DB.Flush())
	must(t, s.Checkpoint("copy"))
	must(t, s.Close())
	files := append(filesOf(t, fs, ".sst"), filesOf(t, fs, ".blob")...)
	if len(files) < 2 {
		t.Fatalf("there are only %q", files)
	}
	for _, file := range files {
		info, err := fs.Stat(file)
		must(t, err)
		for at := range info.Size() {
			flip(t, fs, file, at, 1)
		}
	}
	found, err := Verify(fs, "copy")
	if must(t, err); len(found.Damage) > 0 {
		t.Error(found.Damage)
	}
	c, err := Open("copy", Options{FS: fs})
	must(t, err)
	c.want(t, "x1", value)
	must(t, c.Close())
}

// fullFS has no room in directories whose names begin alike.
type fullFS struct {
	vfs.FS
	dir string
}

type fullFile struct{ vfs.File }

func (fullFile) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func (f fullFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, category)
	if err == nil && strings.HasPrefix(name, f.dir) {
		file = fullFile{file}
	}
	return file, err
}

// TestACheckpointWithoutRoom fails, and the store goes on.
func TestACheckpointWithoutRoom(t *testing.T) {
	s := openAt(t, fullFS{vfs.NewMem(), "copy"})
	s.set(t, "x1", "one")
	if err := s.Checkpoint("copy"); !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}
	s.set(t, "x2", "two")
	s.want(t, "x1", "one", "x2", "two")
	must(t, s.Close())
}

// TestALargeBatchIsOneWrite: larger than a memtable.
func TestALargeBatchIsOneWrite(t *testing.T) {
	fs := vfs.NewMem()
	s, err := Open("data", Options{FS: fs, MemTableBytes: 64 << 10})
	must(t, err)
	large := strings.Repeat("large ", 100<<10)
	s.set(t, "x1", large, "x2", "small")
	must(t, s.DB.Flush())
	s.want(t, "x1", large, "x2", "small")
	must(t, s.Close())
	s = openAt(t, fs)
	s.want(t, "x1", large, "x2", "small")
	must(t, s.Close())
}

// plainFS is one that cannot set space aside before it is written.
type plainFS struct{ vfs.FS }

type plainFile struct{ vfs.File }

func (plainFile) Preallocate(int64, int64) error { return syscall.EOPNOTSUPP }

func (p plainFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := p.FS.Create(name, category)
	return plainFile{f}, err
}

// TestAFileSystemThatSetsNothingAside is one that a broker can live on.
func TestAFileSystemThatSetsNothingAside(t *testing.T) {
	dir, o := t.TempDir(), Options{FS: plainFS{vfs.Default}, Fatal: func(err error) { t.Error(err) }}
	for range 2 {
		s, err := Open(dir, o)
		must(t, err)
		s.set(t, "x", strings.Repeat("y", 1<<20)) // more than is set aside at once
		must(t, s.DB.Flush())
		must(t, s.Close())
	}
}

// TestAnOrderlyStopLeavesLittleToReplay, and everything is there.
func TestAnOrderlyStopLeavesLittleToReplay(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := openInTime(t, fs) // at once: memtables grow
	value := strings.Repeat("v", 1<<20)
	for i := range 12 {
		s.set(t, fmt.Sprint("x", i), value)
	}
	must(t, s.Close())
	known, err := readManifest(fs, "data")
	must(t, err)
	files, err := readWALsFrom(fs, "data", known.log)
	must(t, err)
	if len(files) != 1 || files[0].Records != 0 {
		t.Errorf("the next start reads %+v", files)
	}
	all, err := readWALs(fs, "data")
	must(t, err)
	for _, f := range all {
		info, err := fs.Stat(f.Path)
		must(t, err)
		if info.Size() > 0 {
			t.Errorf("the next start has to remove %s, of %d bytes", f.Path, info.Size())
		}
	}
	s = openAt(t, fs)
	s.want(t, "x0", value, "x11", value)
	must(t, s.Close())
}

// TestAfterCommitsComesBehindThem, and costs no sync.
func TestAfterCommitsComesBehindThem(t *testing.T) {
	s := openAt(t, vfs.NewMem())
	before, _ := s.Written()
	b := s.NewBatch()
	b.Set([]byte("x"), nil)
	said := make(chan string, 2)
	s.Commit(b, func() { said <- "a" })
	s.AfterCommits(func() { said <- "b" })
	order := <-said + <-said
	s.AfterCommits(func() { said <- "c" })
	order += <-said
	if after, _ := s.Written(); order != "abc" || after != before+1 {
		t.Errorf("called in the order %q, with %d syncs", order, after-before)
	}
	must(t, s.Close())
}

// TestFillingIsSignalledByWhatIsWritten, and not by every write.
func TestFillingIsSignalledByWhatIsWritten(t *testing.T) {
	s := openAt(t, vfs.NewMem())
	if s.set(t, "a", "1"); len(s.Filling()) > 0 {
		t.Error("a few bytes are signalled")
	}
	if s.set(t, "a", strings.Repeat("v", meter.Step)); len(s.Filling()) == 0 {
		t.Error("megabytes are not signalled")
	}
	must(t, s.Close())
}

// TestSyncCoversLazyCommits, with no sync of its own if another commit has followed them.
func TestSyncCoversLazyCommits(t *testing.T) {
	for _, followed := range []bool{false, true} {
		fs := vfs.NewCrashableMem()
		s := openAt(t, fs)
		before, _ := s.Written()
		b := s.NewBatch()
		b.Set([]byte("lazy"), []byte("1"))
		s.CommitLazily(b)
		if followed {
			s.set(t, "other", "2")
		}
		done := make(chan struct{})
		s.Sync(func() { close(done) })
		<-done
		left := fs.CrashClone(vfs.CrashCloneCfg{})
		if syncs, _ := s.Written(); syncs != before+1 {
			t.Errorf("followed by a commit: %v; %d syncs", followed, syncs-before)
		}
		must(t, s.Close())
		s = openAt(t, left)
		s.want(t, "lazy", "1")
		must(t, s.Close())
	}
}
