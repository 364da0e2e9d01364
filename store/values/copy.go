package values

import (
	"errors"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// CopyTo copies the files into another directory, with all values that were appended before the call and are still kept. With link, files
// that never change again are linked where possible. The caller syncs the directory.
func (l *Log) CopyTo(dir string, link bool) error {
	unsealed, numbers := l.Unsealed(), l.Files()
	if err := l.Sync(); err != nil {
		return err
	}
	for _, number := range numbers {
		if err := l.copyFile(number, dir, link && number < unsealed); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) copyFile(number uint64, dir string, link bool) error {
	f, in := l.acquire(number)
	if f == nil {
		return nil // dropped meanwhile
	}
	defer l.release(f, in)
	transfer := vfs.Copy
	if link {
		transfer = vfs.LinkOrCopy
		l.mu.Lock()
		f.reusable = false
		l.mu.Unlock()
	}
	err := transfer(l.FS, l.path(f), l.FS.PathJoin(dir, f.name))
	if errors.Is(err, os.ErrNotExist) {
		if _, lost := l.FS.Stat(l.path(f)); errors.Is(lost, os.ErrNotExist) {
			return l.unreadable(f, "it is missing")
		}
	}
	return err
}
