package store

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestHalfACheckpointIsNone: wherever the process ends, the copy is not there, or has everything.
func TestHalfACheckpointIsNone(t *testing.T) {
	fs := vfs.NewCrashableMem()
	var left []*vfs.MemFS
	s := openAt(t, copyingFS{fs, func() { left = append(left, copyOf(fs)) }})
	s.set(t, "x1", "in a table")
	must(t, s.DB.Flush())
	s.set(t, "x2", "in the log")
	makeFile(t, fs, "data/identity")
	must(t, s.Checkpoint("copy", "absent", "identity"))
	done := fs.CrashClone(vfs.CrashCloneCfg{})
	must(t, s.Close())
	for _, fs := range append(left, done) {
		if _, err := fs.Stat("copy"); err != nil && fs != done {
			continue
		}
		_, err := fs.Stat("copy/identity")
		must(t, err)
		if mark, err := readSynced(fs, "copy"); mark.end == 0 {
			t.Errorf("the copy does not say where its log ends: %v", err)
		}
		c, err := Open("copy", Options{FS: fs})
		must(t, err)
		c.want(t, "x1", "in a table", "x2", "in the log")
		must(t, c.Close())
	}
}

// TestAFinishedCheckpointOutlastsAPowerCut on a disk that keeps no order.
func TestAFinishedCheckpointOutlastsAPowerCut(t *testing.T) {
	disk, random := newUnorderedDisk(vfs.NewCrashableMem()), rand.New(rand.NewPCG(1, 1))
	s := openAt(t, disk)
	defer func() { must(t, s.Close()) }()
	s.set(t, "x1", "kept")
	must(t, s.Checkpoint("backups/copy"))
	for range 20 {
		c, err := Open("backups/copy", Options{FS: disk.cut(50, random)})
		must(t, err)
		c.want(t, "x1", "kept")
		must(t, c.Close())
	}
}

// copyingFS tells of every file of a copy before it is made.
type copyingFS struct {
	vfs.FS
	step func()
}

func (c copyingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(name, "copy") {
		c.step()
	}
	return c.FS.Create(name, category)
}

// TestACloseEndsACheckpoint, and does not take the files from under it.
func TestACloseEndsACheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, goOn := vfs.NewMem(), make(chan struct{})
		s := openAt(t, copyingFS{fs, func() { <-goOn }})
		s.set(t, "x", "y")
		must(t, s.DB.Flush())
		copied, closed := make(chan error), make(chan error)
		go func() { copied <- s.Checkpoint("copy") }()
		synctest.Wait()
		go func() { closed <- s.Close() }()
		synctest.Wait()
		close(goOn)
		if err := <-copied; !errors.Is(err, errClosing) {
			t.Errorf("the copy ends with %v", err)
		}
		must(t, <-closed)
		if err := s.Checkpoint("copy"); !errors.Is(err, errClosing) {
			t.Errorf("a copy of what is closed ends with %v", err)
		}
		if names := list(t, fs, ""); len(names) != 1 {
			t.Errorf("there are %q", names)
		}
	})
}

// TestACheckpointThatLosesItsEndIsRefused, as after an interrupted transfer.
func TestACheckpointThatLosesItsEndIsRefused(t *testing.T) {
	for what, harm := range map[string]func(fs vfs.FS, log string){
		"removed": func(fs vfs.FS, log string) { must(t, fs.Remove(log)) },
		"cut": func(fs vfs.FS, log string) {
			must(t, vfs.LimitedCopy(fs, log, "shorter", 2000))
			must(t, fs.Rename("shorter", log))
		},
	} {
		fs := vfs.NewMem()
		s := openAt(t, fs)
		for _, key := range []string{"x1", "x2", "x3"} {
			s.set(t, key, strings.Repeat("v", 1000))
		}
		must(t, s.Checkpoint("copy"))
		must(t, s.Close())
		harm(fs, fs.PathJoin("copy", fs.PathBase(slices.Max(filesOf(t, fs, ".log")))))
		found, err := Verify(fs, "copy")
		must(t, err)
		if _, err := Open("copy", Options{FS: fs}); !errors.Is(err, ErrDamaged) || len(found.Damage) == 0 {
			t.Errorf("its log is %s: opening: %v; verifying: %v", what, err, found.Damage)
		}
	}
}

// TestACheckpointOfADamagedLogIsWhole, wherever the damage is: the writes are still in memory.
func TestACheckpointOfADamagedLogIsWhole(t *testing.T) {
	value := strings.Repeat("v", 20<<10)
	for _, at := range []int64{100, 50 << 10, 70 << 10} { // only later blocks tell damage from a torn write
		fs := vfs.NewMem()
		s := openAt(t, fs)
		for _, key := range []string{"x1", "x2", "x3", "x4"} {
			s.set(t, key, value)
		}
		flip(t, fs, s.disk.log.Load().name, at, 1)
		must(t, errors.Join(s.Checkpoint("copy"), s.Close()))
		c, err := Open("copy", Options{FS: fs})
		if err != nil {
			t.Errorf("at %d: %v", at, err)
			continue
		}
		c.want(t, "x1", value, "x2", value, "x3", value, "x4", value)
		must(t, c.Close())
	}
}

// unwritable is a file system that was mounted read-only.
type unwritable struct{ vfs.FS }

func (unwritable) Lock(name string) (io.Closer, error) {
	return nil, &os.PathError{Op: "open", Path: name, Err: syscall.EROFS}
}

// TestReadingNeedsNoNewLock: it leaves none in a copy, and works where none can be taken. A directory that is in use is still refused.
func TestReadingNeedsNoNewLock(t *testing.T) {
	fs := vfs.NewMem()
	s := openAt(t, fs)
	s.set(t, "x", "y")
	must(t, s.Checkpoint("copy"))
	if _, err := Verify(fs, "data"); !errors.Is(err, ErrInUse) {
		t.Errorf("while it is in use: %v", err)
	}
	must(t, s.Close())
	for dir, in := range map[string]vfs.FS{"copy": fs, "data": unwritable{fs}} {
		_, err := Verify(in, dir)
		must(t, err)
		s, err := Open(dir, Options{FS: in, ReadOnly: true})
		must(t, err)
		s.want(t, "x", "y")
		must(t, s.Close())
	}
	if _, err := fs.Stat(fs.PathJoin("copy", lockFile)); err == nil {
		t.Error("the copy has a lock file")
	}
}
