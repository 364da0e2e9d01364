//go:build unix

package owner

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

const broker, group, stranger = 12345, 12346, 777

// volume makes a directory of a user with files of root and of a stranger, and a link that leads out. It returns a link to the directory.
func volume(t *testing.T, uid int) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	top := t.TempDir()
	in := func(name string) string { return filepath.Join(top, "volume", name) }
	err := errors.Join(os.MkdirAll(in("sub"), 0o700), os.Mkdir(in("lost+found"), 0o700), os.Symlink("../outside", in("link")))
	for _, name := range []string{"sub/file", "lost+found/file", "strange", "../outside"} {
		err = errors.Join(err, os.WriteFile(in(name), nil, 0o600))
	}
	if err := errors.Join(err, os.Chown(in("strange"), stranger, stranger), os.Chown(in("."), uid, group), os.Symlink("volume", in("../way"))); err != nil {
		t.Fatal(err)
	}
	return in("../way")
}

func TestWhoOwnsTheFiles(t *testing.T) {
	for _, c := range []struct {
		name   string
		uid    int
		do     func(dir string) error
		wanted map[string]uint32
	}{
		{"Set", 0, func(dir string) error { return Set(dir, broker, group) },
			map[string]uint32{".": broker, "sub": broker, "sub/file": broker, "link": broker, "strange": broker, "../outside": 0}},
		{"GiveBack", broker, GiveBack,
			map[string]uint32{"sub": broker, "sub/file": broker, "link": broker, "strange": stranger, "lost+found": 0, "lost+found/file": 0, "../outside": 0}},
		{"GiveBack in a directory of root", 0, GiveBack, map[string]uint32{"sub/file": 0, "strange": stranger}},
	} {
		dir, got := volume(t, c.uid), map[string]uint32{}
		if err := c.do(dir); err != nil {
			t.Fatal(c.name, err)
		}
		for name := range c.wanted {
			var s syscall.Stat_t
			if err := syscall.Lstat(dir+"/"+name, &s); err != nil || s.Uid == broker && s.Gid != group {
				t.Errorf("%s: %s has the group %d: %v", c.name, name, s.Gid, err)
			}
			got[name] = s.Uid
		}
		if !maps.Equal(got, c.wanted) {
			t.Errorf("%s: %v, want %v", c.name, got, c.wanted)
		}
	}
}
