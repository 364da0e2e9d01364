package store

import (
	"errors"
	"strings"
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
		c, err := Open("copy", Options{FS: fs})
		must(t, err)
		c.want(t, "x1", "in a table", "x2", "in the log")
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
