package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// place knows the data directory by its lock file. Files that are open can be written and synced when their directory is gone, and no start
// would find them; new files would go into whatever has the name now. The zero value is for a file system that is not the machine's.
type place struct {
	path string
	lock os.FileInfo
}

// placeOf notes where a directory is that was just locked.
func placeOf(dir string) (p place, err error) {
	p.path = filepath.Join(dir, lockFile)
	p.lock, err = os.Stat(p.path)
	return p, err
}

// check tells whether the name still leads to the directory. If the file system does not say, the next write shows what is wrong.
func (p place) check() error {
	if p.lock == nil {
		return nil
	}
	now, err := os.Stat(p.path)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || err == nil && !os.SameFile(now, p.lock) {
		return fmt.Errorf("%s, or its file %s, was removed, moved or replaced while it is in use", filepath.Dir(p.path), lockFile)
	}
	return nil
}
