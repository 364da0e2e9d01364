package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/warrenmq/warren/store/keys"
)

// lateFS makes files that take all writes, and fail when they are closed or looked at, as those of NFS may.
type lateFS struct{ vfs.FS }

type lateFile struct{ vfs.File }

func (l lateFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := l.FS.Create(name, category)
	if strings.HasPrefix(l.PathBase(name), "late") {
		f = lateFile{f}
	}
	return f, err
}

func (f lateFile) Close() error              { return errors.Join(f.File.Close(), syscall.EIO) }
func (lateFile) Stat() (vfs.FileInfo, error) { return nil, syscall.EIO }

// TestAWrittenFileThatFailsLateEndsTheProcess before Pebble hears of it: that panics for a log or a blob, and writes a table again for ever.
func TestAWrittenFileThatFailsLateEndsTheProcess(t *testing.T) {
	for what, do := range map[string]func(vfs.File) error{
		"close": vfs.File.Close,
		"stat":  func(f vfs.File) error { _, err := f.Stat(); return err },
	} {
		for ending, category := range map[string]vfs.DiskWriteCategory{".log": logCategory, ".sst": "", ".blob": ""} {
			var ended atomic.Bool
			s, err := Open("data", Options{FS: lateFS{vfs.NewMem()}, Fatal: func(err error) { ended.Store(errors.Is(err, syscall.EIO)) }})
			must(t, err)
			f, err := s.disk.Create(fmt.Sprint("data/late", ending), category)
			must(t, err)
			if err := do(f); err == nil || !ended.Load() {
				t.Errorf("%s of %s gives %v, and the process goes on", what, ending, err)
			}
			must(t, s.Close())
		}
	}
}

// TestNothingIsCalledBackAfterAFailedCommit, while the process is ending.
func TestNothingIsCalledBackAfterAFailedCommit(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWriteAt && strings.HasSuffix(op.Path, keys.SyncedFile) {
			return syscall.EIO
		}
		return nil
	}))
	s, err := Open("data", Options{FS: fs, Fatal: func(error) {}})
	must(t, err)
	b := s.NewBatch()
	b.Set([]byte("x"), nil)
	s.Commit(b, func() { t.Error("the commit counts") })
	s.AfterCommits(func() { t.Error("what waits for the commit goes on") })
	must(t, s.Close())
}

// TestNoPowerCutAtAStartLosesAMarkerOrItsManifest: the first start makes both markers, and each later one replaces that of the manifest.
func TestNoPowerCutAtAStartLosesAMarkerOrItsManifest(t *testing.T) {
	var mu sync.Mutex
	var left []*vfs.MemFS
	disk, random := newUnorderedDisk(vfs.NewCrashableMem()), rand.New(rand.NewPCG(1, 1))
	fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind == errorfs.OpFileSync {
			for range 6 {
				left = append(left, disk.cut(50, random))
			}
		}
		return nil
	}))
	for life := range 3 {
		s := openAt(t, fs)
		s.set(t, fmt.Sprint("x", life), "kept")
		must(t, s.Close())
		for _, cut := range left {
			after := openAt(t, cut)
			for earlier := range life {
				after.want(t, fmt.Sprint("x", earlier), "kept")
			}
			must(t, after.Close())
		}
		left = nil
	}
}

// TestAnyCallOfAStartMayFail: one after another, each is made to fail once. Nothing panics, a store that only reads never ends the process,
// and the next start finds everything.
func TestAnyCallOfAStartMayFail(t *testing.T) {
	whole := vfs.NewCrashableMem()
	s := openAt(t, whole)
	s.set(t, "x0", "in a table")
	must(t, s.DB.Flush())
	s.set(t, "x1", "in the log")
	killed := copyOf(whole)
	must(t, s.Close())
	for name, o := range map[string]Options{"writing": {}, "reading": {ReadOnly: true}, "salvaging": {ReadOnly: true, Salvage: true}} {
		for call, reached := 1, true; reached; call++ {
			var left *vfs.MemFS
			if left, reached = startWithAFailure(t, copyOf(killed), o, call); reached {
				after := openAt(t, left)
				after.want(t, "x0", "in a table")
				after.want(t, "x1", "in the log")
				must(t, after.Close())
			}
			if t.Failed() {
				t.Fatalf("%s, call %d", name, call)
			}
		}
	}
}

// startWithAFailure opens and closes a store, and fails one of its calls to the file system, if it makes that many. It returns what the
// process leaves behind.
func startWithAFailure(t *testing.T, fs *vfs.MemFS, o Options, call int) (left *vfs.MemFS, reached bool) {
	t.Helper()
	var calls atomic.Int64
	o.MemTableBytes = 64 << 10
	o.FS = errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if calls.Add(1) == int64(call) {
			return &os.PathError{Op: fmt.Sprint(op.Kind), Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}))
	over := make(chan *vfs.MemFS, 1)
	o.Fatal = func(err error) {
		if o.ReadOnly {
			t.Errorf("it ends the process: %v", err)
		}
		over <- copyOf(fs)
		select {} // as the process does not go on
	}
	go func() {
		if s, err := Open("data", o); err == nil {
			_ = s.Close() // it may meet the failure
		}
		over <- copyOf(fs)
	}()
	return <-over, calls.Load() >= int64(call)
}
