//go:build linux

package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestAVolumeOfSomebodyElses is given to the broker's user, with all that is in it; what links lead to is not.
func TestAVolumeOfSomebodyElses(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can give files away")
	}
	dir, elsewhere := t.TempDir(), write(t, t.TempDir(), "elsewhere", "")
	file := write(t, dir, "mnesia/file", "")
	link := filepath.Join(dir, "link")
	if err := os.Symlink(elsewhere, link); err != nil {
		t.Fatal(err)
	}
	const uid, gid = 12345, 12346
	if err := chownTree(dir, uid, gid); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]uint32{dir: uid, file: uid, filepath.Dir(file): uid, link: uid, elsewhere: 0} {
		info, err := os.Lstat(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Sys().(*syscall.Stat_t).Uid; got != want {
			t.Errorf("%s belongs to %d", path, got)
		}
	}
}
