package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// TestAReadOnlyMountOfADirectoryInUse is refused, and read once the broker is gone.
func TestAReadOnlyMountOfADirectoryInUse(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, Options{})
	must(t, err)
	must(t, s.Close())
	broker, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR, 0)
	must(t, err)
	must(t, unix.FcntlFlock(broker.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})) // this kind also holds against its own process
	if _, err := Verify(unwritable{vfs.Default}, dir); !errors.Is(err, ErrInUse) {
		t.Errorf("while it is in use: %v", err)
	}
	must(t, broker.Close())
	_, err = Verify(unwritable{vfs.Default}, dir)
	must(t, err)
}
