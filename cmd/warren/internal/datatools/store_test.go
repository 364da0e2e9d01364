package datatools

import (
	"errors"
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
