package store

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// identify returns the identity and size of the file at a path. It does not ask for the file's times: since Linux 6.13 the next write would
// then get a fine-grained timestamp, and every sync would write to the file system's journal.
func identify(path string) (id fileID, size int64, err error) {
	var s unix.Statx_t
	err = unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_SIZE, &s)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) { // an old kernel, or a system call filter
		var old unix.Stat_t
		err = unix.Stat(path, &old)
		id, size = fileID{uint64(old.Dev), old.Ino}, old.Size //nolint:unconvert // 32 bits on some processors
	} else {
		id, size = fileID{unix.Mkdev(s.Dev_major, s.Dev_minor), s.Ino}, int64(s.Size)
	}
	if err != nil {
		err = &os.PathError{Op: "stat", Path: path, Err: err}
	}
	return id, size, err
}

// fileID distinguishes a file from any other that exists at the same time.
type fileID struct{ device, inode uint64 }

func (id fileID) is(other fileID) bool { return id == other }
