package datatools

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestANameThatCannotBeLookedAtIsNotFree: the new backup would replace an older one.
func TestANameThatCannotBeLookedAtIsNotFree(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "loop")
	if err := os.Symlink(dir, dir); err != nil { // a loop stands in for a failing disk
		t.Skip(err)
	}
	if mayWrite(filepath.Join(dir, "backup")) == nil {
		t.Error("it may be written")
	}
}

func TestABackupThatCannotBeWrittenIsNamedAsItWasGiven(t *testing.T) {
	name := filepath.Join(t.TempDir(), "absent", "backup")
	if err := writeBackup(t.Context(), nil, name, 0); err == nil || strings.Contains(err.Error(), ".partial") || !strings.HasPrefix(err.Error(), name+" ") {
		t.Error(err)
	}
}
