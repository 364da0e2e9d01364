package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/store"
)

// TestTheDirectoryOfANodeIsNoSource, whichever of its files says so: the names of its queues are in etcd.
func TestTheDirectoryOfANodeIsNoSource(t *testing.T) {
	for _, name := range clustered.OwnFiles() {
		dir := t.TempDir()
		s, err := store.Open(dir, store.Options{})
		must(t, err)
		must(t, s.Close())
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("1\n"), 0o600))
		if _, end, err := OpenDirectory(dir, "n"); err == nil {
			t.Errorf("it is copied with %s", name)
			must(t, end())
		}
	}
}
