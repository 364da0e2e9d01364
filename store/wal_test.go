package store

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestSpareLogsMakeRoomForAStartOnAFullDisk, once the manifest that calls them spare is on the disk.
func TestSpareLogsMakeRoomForAStartOnAFullDisk(t *testing.T) {
	fs, value := vfs.NewCrashableMem(), strings.Repeat("v", 100)
	s := openAt(t, fs)
	for i := range 1000 {
		s.set(t, fmt.Sprint("x", i), value)
	}
	must(t, s.DB.Flush())
	s.set(t, "y", "in the log")
	full := &smallDisk{FS: copyOf(fs)}
	must(t, s.Close())
	full.size.Store(full.used())

	var mu sync.Mutex
	synced := false
	s = openAt(t, errorfs.Wrap(full, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		synced = synced || op.Kind == errorfs.OpFileSync && strings.Contains(op.Path, "MANIFEST-")
		if op.Kind == errorfs.OpRemove && !synced {
			t.Errorf("%s is removed before the manifest is synced", op.Path)
		}
		return nil
	})))
	s.want(t, "x0", value, "y", "in the log")
	must(t, s.Close())
	if full.overfilled.Load() {
		t.Error("the start needed more room than the disk has")
	}
}
