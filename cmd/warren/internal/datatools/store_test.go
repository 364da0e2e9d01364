package datatools

import (
	"errors"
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
