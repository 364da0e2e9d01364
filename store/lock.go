package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrInUse is returned for a directory that another process holds.
var ErrInUse = errors.New("the data directory is in use by another process")

// checkAndLock checks and locks a directory. A rejected directory is left unchanged: it does not even get a lock file.
func checkAndLock(dir string, fs vfs.FS, check func(vfs.FS, string) error) (*pebble.Lock, error) {
	if _, err := fs.Stat(fs.PathJoin(dir, lockFile)); err != nil { // not in use
		if err := check(fs, dir); err != nil {
			return nil, err
		}
	}
	lock, err := lockDir(dir, fs)
	if err != nil {
		return nil, err
	}
	if err := check(fs, dir); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// lockFile is what Pebble locks.
const lockFile = "LOCK"

// Lock keeps other processes out of a data directory, until the result is closed. It returns ErrInUse if one is in it.
func Lock(dir string) (*pebble.Lock, error) { return lockDir(dir, vfs.Default) }

func lockDir(dir string, fsys vfs.FS) (*pebble.Lock, error) {
	lock, err := pebble.LockDirectory(realName(dir, fsys), fsys)
	var path *fs.PathError
	switch {
	case errors.As(err, &path), errors.Is(err, syscall.ENOLCK), errors.Is(err, syscall.EIO): // the file system has failed
		return nil, fmt.Errorf("locking the data directory %s: %w", dir, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w (%w)", dir, ErrInUse, err)
	}
	return lock, nil
}

// realName returns the absolute path of a directory, without links. The system's lock does not hold against its own process, and Pebble
// tells the locks of a process apart by name.
func realName(dir string, fsys vfs.FS) string {
	if fsys != vfs.Default && fsys != (onlyReading{vfs.Default}) {
		return dir
	}
	name, _ := filepath.Abs(dir)
	name, _ = filepath.EvalSymlinks(name)
	given, _ := os.Stat(dir)
	if found, _ := os.Stat(name); !os.SameFile(given, found) { // after an error, or if ".." follows a link
		return dir
	}
	return name
}

// onlyReading is a file system for locking a directory that is not to be changed. It creates no lock file, which the broker's user might
// not be allowed to open. Without that file no broker uses the directory.
type onlyReading struct{ vfs.FS }

// Lock implements vfs.FS.
func (r onlyReading) Lock(name string) (io.Closer, error) {
	if _, err := r.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return io.NopCloser(nil), nil
	}
	lock, err := r.FS.Lock(name)
	if errors.Is(err, syscall.EROFS) {
		return lockShared(name)
	}
	return lock, err
}
