package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// MakeDir creates a directory and its parents, and returns when their directory entries are on the disk.
func MakeDir(dir string, mode os.FileMode) error { return makeDirIn(vfs.Default, dir, mode) }

func makeDirIn(fs vfs.FS, dir string, mode os.FileMode) error {
	var changed []string
	for at := fs.PathJoin(dir); at != fs.PathDir(at); at = fs.PathDir(at) {
		if _, err := fs.Stat(at); !errors.Is(err, os.ErrNotExist) {
			break
		}
		changed = append(changed, fs.PathDir(at))
	}
	if err := fs.MkdirAll(dir, mode); err != nil {
		return err
	}
	for _, parent := range changed {
		if err := syncDirIn(fs, parent); err != nil && !errors.Is(err, os.ErrPermission) { // a parent may be writable but not readable
			return err
		}
	}
	return nil
}

// moveDir moves a directory into another one, and returns when all three know. Without a journal, fsck would believe the former parent.
func moveDir(fs vfs.FS, from, to string) error {
	if err := fs.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(syncDirIn(fs, fs.PathDir(to)), syncDirIn(fs, to), syncDirIn(fs, fs.PathDir(from)))
}

// SyncDir returns when the entries of a directory are on the disk.
func SyncDir(dir string) error { return syncDirIn(vfs.Default, dir) }

// SyncName returns when the name of a file that was written for a user is on the disk. Its error says that the file is there.
func SyncName(name string) error {
	target, err := filepath.EvalSymlinks(name)
	if err == nil {
		err = SyncDir(filepath.Dir(target))
	}
	if err != nil {
		return fmt.Errorf("%s is written, but may be gone after a power cut: %w", name, err)
	}
	return nil
}

func syncDirIn(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
