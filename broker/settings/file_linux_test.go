package settings

import (
	"errors"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// TestFilesThatCannotBeReadAreNotSkipped, and the error has the path that is at fault. Tools, which other users run, go on without.
func TestFilesThatCannotBeReadAreNotSkipped(t *testing.T) {
	t.Chdir(write(t, map[string]string{
		"a.conf": "", "conf.d/x.conf": "", "linked/a.conf": "", "all.conf": "include conf.d/*.conf", "one.conf": "include conf.d/x.conf", "any.conf": "include c*/*.conf",
	}))
	err := errors.Join(os.Symlink("nowhere", "linked/conf.d"), os.Symlink("nowhere", "b.conf"), os.Symlink("../conf.d/inner", "linked/inner"), os.Chmod("conf.d", 0))
	for _, name := range []string{".", "a.conf", "linked", "linked/a.conf", "all.conf", "one.conf", "any.conf"} {
		err = errors.Join(err, os.Chmod(name, 0o755))
	}
	if err != nil {
		t.Fatal(err)
	}
	defer os.Chmod("conf.d", 0o700)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = syscall.Setfsuid(65534) // root may read everything
	defer syscall.Setfsuid(os.Geteuid())
	for _, c := range []struct{ file, variable, want string }{
		{"a.conf", "", "open conf.d: permission denied"},
		{"absent.conf", "", "open conf.d: permission denied"},
		{"conf.d/x.conf", "", "conf.d/x.conf: permission denied"},
		{"linked/a.conf", "", "linked/conf.d: no such file or directory (it is a link to nowhere)"},
		{"all.conf", "", "all.conf:1: include: open conf.d: permission denied"},
		{"any.conf", "", "any.conf:1: include: open conf.d: permission denied"},
		{"one.conf", "", "one.conf:1: include: stat conf.d/x.conf: permission denied"},
		{"", "RABBITMQ_CONFIG_FILE=b", "b.conf: no such file"},
		{"", "RABBITMQ_CONFIG_FILES=linked/i*/*.conf", "linked/inner: permission denied"},
		{"", "RABBITMQ_CONFIG_FILES=conf.d", "open conf.d: permission denied"},
		{"", "RABBITMQ_CONFIG_FILES=conf.d/*.conf", "conf.d/*.conf: permission denied"},
		{"", "RABBITMQ_CONFIG_FILES=linked/conf.d/*.conf", "linked/conf.d/*.conf: no such file"},
	} {
		from := Sources{Files: strings.Fields(c.file), Environ: []string{c.variable}}
		if _, err := Load(from); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s%s: %v, want %s", c.file, c.variable, err, c.want)
		}
		from.Partial = true
		load(t, from)
	}
	if _, err := Load(Sources{Flags: map[string]string{"config": "absent"}}); err == nil || !strings.Contains(err.Error(), "stat absent: no such file") {
		t.Errorf("a file that is absent: %v", err)
	}
}
