package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestADirectoryThatIsNoLongerInItsPlace confirms nothing, and puts no file into what has taken its place.
func TestADirectoryThatIsNoLongerInItsPlace(t *testing.T) {
	for name, change := range map[string]func(dir string) error{
		"removed": os.RemoveAll,
		"moved":   func(dir string) error { return os.Rename(dir, dir+".old") },
		"replaced": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, answer := filepath.Join(t.TempDir(), "data"), make(chan error, 2)
			s, err := Open(dir, Options{Fatal: func(err error) { answer <- err }})
			must(t, err)
			defer s.Close()
			s.set(t, "a", "1")
			must(t, change(dir))
			b := s.DB.NewBatch()
			must(t, b.Set([]byte("b"), nil, nil))
			s.Commit(b, func() { answer <- nil })
			if err := <-answer; err == nil || !strings.Contains(err.Error(), "was removed, moved or replaced") {
				t.Errorf("the commit ends with %v", err)
			}
			if f, err := s.disk.Create(filepath.Join(dir, "000099.sst"), vfs.WriteCategoryUnspecified); err == nil {
				t.Error("a file is made", f.Close())
			}
		})
	}
}
