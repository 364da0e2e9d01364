package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// badFile is a disk on which one file cannot be read from an offset on. With a negative offset its inode cannot be read.
type badFile struct {
	vfs.FS
	path  string
	from  int64
	errno syscall.Errno
}

func (b badFile) failure() error { return &os.PathError{Op: "read", Path: b.path, Err: b.errno} }

func (b badFile) Stat(name string) (vfs.FileInfo, error) {
	if name == b.path && b.from < 0 {
		return nil, b.failure()
	}
	return b.FS.Stat(name)
}

func (b badFile) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if name == b.path && b.from < 0 {
		return nil, b.failure()
	}
	f, err := b.FS.Open(name, opts...)
	if err != nil || name != b.path {
		return f, err
	}
	return &cutFile{File: f, rest: io.MultiReader(io.LimitReader(f, b.from), iotest.ErrReader(b.failure()))}, nil
}

// killedWithLog returns a disk that has the key x in a table, and y0 to y39 only in a file of the log.
func killedWithLog(t *testing.T) (killed vfs.FS, log WALFile) {
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	s.set(t, "x", longValue)
	must(t, s.DB.Flush())
	for i := range 40 {
		s.set(t, fmt.Sprint("y", i), longValue)
	}
	killed = copyOf(fs)
	must(t, s.Close())
	logs, err := readWALs(killed, "data")
	must(t, err)
	return killed, logs[len(logs)-1]
}

func TestSalvageGoesOnWithoutWhatTheDiskCannotRead(t *testing.T) {
	killed, log := killedWithLog(t)
	for name, c := range map[string]struct {
		path string
		from int64
		left string
	}{
		"a log's inode":   {log.Path, -1, "x"},
		"a log's start":   {log.Path, 0, "x"},
		"a log's middle":  {log.Path, log.Whole / 2, "y5"},
		"a table's inode": {filesOf(t, killed, ".sst")[0], -1, "y39"},
		"a blob's inode":  {filesOf(t, killed, blobEnding)[0], -1, "y39"},
	} {
		t.Run(name, func(t *testing.T) {
			fs := badFile{killed, c.path, c.from, syscall.EIO}
			found, err := Verify(fs, "data")
			must(t, err)
			if len(found.Damage) != 1 || !strings.Contains(found.Damage[0].Error(), c.path) {
				t.Errorf("found %v", found.Damage)
			}
			s, err := Open("data", Options{FS: fs, ReadOnly: true, Salvage: true})
			must(t, err)
			s.want(t, c.left, longValue)
			if c.path == log.Path && fmt.Sprint(s.Skipped()) != fmt.Sprint(found.Damage) {
				t.Errorf("skipped %v", s.Skipped())
			}
			must(t, s.Close())
		})
	}
}

// TestAnUnreadableFileIsNoDamageAtAStart: the error may pass, and a node of a cluster sets damaged data aside.
func TestAnUnreadableFileIsNoDamageAtAStart(t *testing.T) {
	killed, log := killedWithLog(t)
	for path, from := range map[string]int64{log.Path: log.Whole / 2, filesOf(t, killed, ".sst")[0]: -1} {
		_, err := Open("data", Options{FS: badFile{killed, path, from, syscall.EIO}})
		if !errors.Is(err, syscall.EIO) || errors.Is(err, ErrDamaged) {
			t.Error(path, err)
		}
	}
}

func TestSalvageDoesNotSkipALogForLackOfPermission(t *testing.T) {
	killed, log := killedWithLog(t)
	_, err := Open("data", Options{FS: badFile{killed, log.Path, -1, syscall.EACCES}, ReadOnly: true, Salvage: true})
	if !errors.Is(err, os.ErrPermission) {
		t.Error(err)
	}
}
