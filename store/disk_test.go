package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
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
