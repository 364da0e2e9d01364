package store

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestABadBlockIsReadOnce: each time would cost seconds, and a node minutes to heal.
func TestABadBlockIsReadOnce(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	must(t, s.DB.Flush())
	s.set(t, "x", "a value in a table of its own")
	must(t, errors.Join(s.DB.Flush(), s.Close()))
	tables := filesOf(t, fs, ".sst")
	name := slices.Max(tables)
	flip(t, fs, name, 1, 1)
	var reads atomic.Int64
	again, err := Open("data", Options{ReadOnly: true, FS: errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Path == name && op.Offset == 0 {
			reads.Add(1)
		}
		return nil
	}))})
	must(t, err)
	for range 3 {
		if _, _, err := again.Get([]byte("x")); !errors.Is(err, ErrDamaged) {
			t.Errorf("reading gives %v", err)
		}
	}
	if must(t, again.Close()); reads.Load() != 1 {
		t.Errorf("the block is read %d times", reads.Load())
	}
}
