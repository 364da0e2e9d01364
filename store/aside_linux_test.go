package store

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestADirectoryThatCannotBeRenamedIsEmptied, such as that of etcd on a disk of its own. Without root, only the completion of such a move is tried.
func TestADirectoryThatCannotBeRenamedIsEmptied(t *testing.T) {
	for name, mounted := range map[string]bool{"a mount point": true, "half of it has moved": false} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			etcd := filepath.Join(dir, "etcd")
			write := func(name, text string) {
				path := filepath.Join(dir, name)
				if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			if !mounted {
				write("reset/etcd/member/wal/0.wal", "lo")
			} else if err := errors.Join(os.Mkdir(etcd, 0o700), syscall.Mount("tmpfs", etcd, "tmpfs", 0, "")); err != nil {
				t.Skip("nothing can be mounted here:", err)
			} else {
				defer func() { _ = syscall.Unmount(etcd, 0) }() // the removal of the directory reports a failure
			}
			write("etcd/member/wal/0.wal", "log")
			write("etcd/lost+found/1", "")
			write(movingFile, `{"to": "reset", "names": ["etcd"]}`)
			if _, err := FinishAside(dir); err != nil {
				t.Fatal(err)
			}
			if text, err := os.ReadFile(filepath.Join(dir, "reset/etcd/member/wal/0.wal")); string(text) != "log" {
				t.Errorf("the copy has %q: %v", text, err)
			}
			if left, err := os.ReadDir(etcd); len(left) != 1 || left[0].Name() != "lost+found" {
				t.Errorf("%v is left: %v", left, err)
			}
		})
	}
}
