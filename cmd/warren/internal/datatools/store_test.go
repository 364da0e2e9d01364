package datatools

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/cmd/warren/internal/archive"
	"github.com/warrenmq/warren/store"
)

func TestFilesOutOfReachAreNotCalledDamaged(t *testing.T) {
	for second, damaged := range map[error]bool{syscall.EMFILE: false, syscall.EIO: true, store.ErrDamaged: true} {
		err := verdict(t.TempDir(), &archive.Result{Damage: []error{syscall.EACCES, second}})
		if err == nil || errors.Is(err, store.ErrDamaged) != damaged {
			t.Errorf("%v: %v", second, err)
		}
	}
}

// TestTheVerdictCountsOnlyKnownLosses: nothing tells how many messages were in a lost write-ahead log.
func TestTheVerdictCountsOnlyKnownLosses(t *testing.T) {
	for missed, want := range map[int]string{0: "messages may be missing", 2: "at least 2 messages cannot be read"} {
		err := verdict(t.TempDir(), &archive.Result{Damage: []error{store.ErrDamaged}, Missed: missed})
		if err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%d: %v", missed, err)
		}
	}
}

// TestAnEmptyPathIsRefusedAtOnce: it would mean the working directory, or fail after a whole backup.
func TestAnEmptyPathIsRefusedAtOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	for i, err := range []error{
		Backup([]string{""}), Backup([]string{"verify", ""}), Restore([]string{"", "dir"}), Restore([]string{"file", ""}),
		Store([]string{"verify", ""}), Store([]string{"export", ""}), Store([]string{"import", ""}), Store([]string{"backup", ""}),
	} {
		if err == nil || !strings.HasSuffix(err.Error(), "is empty") {
			t.Errorf("command %d: %v", i+1, err)
		}
	}
}

// TestAWrongDirectoryIsNotCalledDamaged, and one that is in use gets advice.
func TestAWrongDirectoryIsNotCalledDamaged(t *testing.T) {
	parent := t.TempDir()
	s, err := store.Open(filepath.Join(parent, "data"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for dir, want := range map[string]string{t.TempDir(): "holds no data", parent: "holds no data", filepath.Join(parent, "data"): "stop the broker"} {
		for _, err := range []error{verifyStore(dir, io.Discard), exportStore([]string{dir}, io.Discard)} {
			if err == nil || errors.Is(err, store.ErrDamaged) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", dir, err)
			}
		}
	}
}
