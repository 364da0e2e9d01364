package main

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/store"
)

// TestAMarkerThatCannotBeReadIsNotAbsent: without it, the directory would pass for the complete one of a single broker.
func TestAMarkerThatCannotBeReadIsNotAbsent(t *testing.T) {
	for name, check := range map[string]func(string) error{
		"node-id":            clustered.CheckAlone,
		"etcd-revision":      clustered.CheckAlone,
		"restore-unfinished": backup.Check,
		"setting-aside.json": func(dir string) error { _, err := store.FinishAside(dir); return err },
	} {
		dir := t.TempDir()
		if err := os.Symlink(name, filepath.Join(dir, name)); err != nil { // a loop stands in for a failing disk
			t.Skip(err)
		}
		if err := check(dir); !errors.Is(err, syscall.ELOOP) || clustered.Known(dir) != (name == "node-id") {
			t.Errorf("%s: %v; known: %v", name, err, clustered.Known(dir))
		}
	}
}
