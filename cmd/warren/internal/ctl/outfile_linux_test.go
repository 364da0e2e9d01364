package ctl

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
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

// TestAFileThatCannotBeReplacedIsOverwritten, but only once its new content is complete.
func TestAFileThatCannotBeReplacedIsOverwritten(t *testing.T) {
	for name, fix := range map[string]func(*testing.T){
		"it is mounted": func(t *testing.T) {
			if err := syscall.Mount("etc/file", "etc/file", "", syscall.MS_BIND, ""); err != nil {
				t.Skip("nothing can be mounted here:", err)
			}
			t.Cleanup(func() { _ = syscall.Unmount("etc/file", 0) }) // the removal of the directory reports a failure
		},
		"its directory is read-only": func(t *testing.T) {
			_ = os.Chmod("etc", 0o555) // the assertions hold either way
			runtime.LockOSThread()
			_ = syscall.Setfsuid(65534) // root may write everywhere
			t.Cleanup(func() { _, _ = syscall.Setfsuid(os.Geteuid()), os.Chmod("etc", 0o700) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("TMPDIR", ".")
			if err := errors.Join(os.Chmod(".", 0o777), os.Mkdir("etc", 0o755), os.WriteFile("etc/file", []byte("old text"), 0o600), os.Chmod("etc/file", 0o666)); err != nil {
				t.Fatal(err)
			}
			fix(t)
			err := writeFile("etc/file", 0o600, func(io.Writer) error { return io.ErrUnexpectedEOF })
			if text, _ := os.ReadFile("etc/file"); !errors.Is(err, io.ErrUnexpectedEOF) || string(text) != "old text" {
				t.Errorf("after a failure it has %q: %v", text, err)
			}
			err = writeFile("etc/file", 0o600, content([]byte("new")))
			if text, _ := os.ReadFile("etc/file"); err != nil || string(text) != "new" {
				t.Errorf("it has %q: %v", text, err)
			}
		})
	}
}

// TestWhatDoesNotFitIntoAMountedFileIsKept: the file's old content is gone by then.
func TestWhatDoesNotFitIntoAMountedFileIsKept(t *testing.T) {
	part := filepath.Join(t.TempDir(), "part")
	if err := os.WriteFile(part, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := overwrite("/dev/full", part)
	if text, _ := os.ReadFile(part + ".whole"); !errors.Is(err, syscall.ENOSPC) || !strings.HasSuffix(err.Error(), part+".whole") || string(text) != "new" {
		t.Errorf("%q is kept: %v", text, err)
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
