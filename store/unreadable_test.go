package store

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func (b badFile) List(dir string) ([]string, error) {
	if dir == b.path {
		return nil, b.failure()
	}
	return b.FS.List(dir)
}

func (b badFile) Lock(name string) (io.Closer, error) {
	if name == b.path {
		return nil, b.errno
	}
	return b.FS.Lock(name)
}

// withOptions returns a disk whose intact options file has the number 999999, and on which the named files hold garbage.
func withOptions(t *testing.T, garbled ...string) vfs.FS {
	fs, _ := killedWithLog(t)
	names, err := fs.List("data")
	must(t, err)
	at := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, optionsPrefix) })
	must(t, fs.Rename("data/"+names[at], "data/OPTIONS-999999"))
	for _, name := range garbled {
		f, err := fs.Create("data/"+name, vfs.WriteCategoryUnspecified)
		must(t, err)
		_, err = f.Write([]byte("garbage"))
		must(t, errors.Join(err, f.Close()))
	}
	return fs
}

func TestOnlyTheOptionsWithTheHighestNumberCount(t *testing.T) {
	for name, damaged := range map[string]bool{"OPTIONS-1000000": true, "OPTIONS-999998": false, "OPTIONS-999999.bak": false} {
		s, err := Open("data", Options{FS: withOptions(t, name)})
		if err == nil {
			must(t, s.Close())
		}
		if (err != nil) != damaged || strings.Contains(fmt.Sprint(err), name) != damaged {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSalvageNeedsNoOptions(t *testing.T) {
	const path = "data/OPTIONS-999999"
	for name, fs := range map[string]vfs.FS{
		"garbled":    withOptions(t, "OPTIONS-999999"),
		"bad sector": badFile{withOptions(t), path, 10, syscall.EIO},
		"bad inode":  badFile{withOptions(t), path, -1, syscall.EIO},
		"forbidden":  badFile{withOptions(t), path, -1, syscall.EACCES},
	} {
		t.Run(name, func(t *testing.T) {
			found, err := Verify(fs, "data")
			must(t, err)
			if len(found.Damage) != 1 || !strings.Contains(fmt.Sprint(found.Damage), path) {
				t.Errorf("found %v", found.Damage)
			}
			s, err := Open("data", Options{FS: fs, ReadOnly: true, Salvage: true})
			must(t, err)
			s.want(t, "x", longValue)
			s.want(t, "y39", longValue)
			must(t, s.Close())
		})
	}
}

// TestAnErrorAtAFirstStartIsReportedAsItIs: it means neither that RabbitMQ has left no data, nor that another process holds the lock.
func TestAnErrorAtAFirstStartIsReportedAsItIs(t *testing.T) {
	for _, c := range []struct {
		path  string
		errno syscall.Errno
		want  error
	}{
		{"data/mnesia", syscall.EIO, syscall.EIO},
		{"data/mnesia/rabbit@host", syscall.EACCES, syscall.EACCES},
		{"data/mnesia/rabbit@host", syscall.ENOTDIR, nil},
		{"data/@eaDir", syscall.EACCES, nil},
		{"data/LOCK", syscall.ENOLCK, syscall.ENOLCK},
	} {
		fs := vfs.NewMem()
		must(t, errors.Join(fs.MkdirAll("data/mnesia/rabbit@host", 0o700), fs.MkdirAll("data/@eaDir", 0o700)))
		s, err := Open("data", Options{FS: badFile{fs, c.path, 0, c.errno}})
		if err == nil {
			must(t, s.Close())
		}
		if !errors.Is(err, c.want) || errors.Is(err, ErrInUse) {
			t.Errorf("%s with %q: %v", c.path, c.errno, err)
		}
	}
}

func TestADirectoryThatCannotBeListedIsNotUnused(t *testing.T) {
	if _, err := Used("\x00"); err == nil {
		t.Error("no error")
	}
	if used, err := Used(t.TempDir() + "/new"); used || err != nil {
		t.Error(used, err)
	}
}
