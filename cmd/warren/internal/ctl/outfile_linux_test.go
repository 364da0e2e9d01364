package ctl

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"testing"
)

// TestAFileWhoseNameCannotBeSyncedIsAFailure, as in a directory that may be written to and not read.
func TestAFileWhoseNameCannotBeSyncedIsAFailure(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Chmod(".", 0o777), os.Mkdir("drop", 0o700), os.Chmod("drop", 0o333), os.Symlink("drop/target", "link")); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod("drop", 0o700)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = syscall.Setfsuid(65534) // root may read everything
	defer syscall.Setfsuid(os.Geteuid())
	for name, want := range map[string]error{"file": nil, "drop/file": os.ErrPermission, "link": os.ErrPermission} {
		if err := writeFile(name, 0o600, content([]byte("text"))); !errors.Is(err, want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
