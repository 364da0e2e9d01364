package ctl

import (
	"errors"
	"os"
	"path/filepath"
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

// TestExportedDefinitionsArePrivate: they have the hashes of passwords.
func TestExportedDefinitionsArePrivate(t *testing.T) {
	for tool, command := range map[string]string{"rabbitmqctl": "export_definitions", "rabbitmqadmin": "export"} {
		file := filepath.Join(t.TempDir(), "d.json")
		newFake(t, map[string]string{"GET /api/definitions": "{}"}).run(tool, command, file)
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
			t.Error(tool, info, err)
		}
	}
}

func TestABalancerThatIsNotReloadedIsAFailure(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keepalived.conf")
	if _, stderr, code := newFake(t, nil).run(ownTool, "lb_config", "keepalived", "--address", "10.0.0.1/8", "--file", file, "--reload", "false"); code != exitSoftware {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}
