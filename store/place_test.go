package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestALogThatIsClearedAway costs nothing once the store has written again, made a copy, or stopped.
func TestALogThatIsClearedAway(t *testing.T) {
	changes := map[string]func(path string) error{
		"removed": os.Remove,
		"moved":   func(path string) error { return os.Rename(path, path+".1") },
		"emptied": func(path string) error { return os.Truncate(path, 0) },
		"rotated": func(path string) error {
			return errors.Join(os.Rename(path, path+".1"), os.WriteFile(path, nil, 0o600))
		},
	}
	ends := map[string]func(t *testing.T, s *Store, dir, to string){
		"a crash behind a write": func(t *testing.T, s *Store, dir, to string) {
			s.set(t, "c", "3")
			s.failure.failed.Store(true) // so that closing saves nothing
			must(t, errors.Join(s.Close(), os.Rename(dir, to)))
		},
		"a copy": func(t *testing.T, s *Store, _, to string) { must(t, s.Checkpoint(to)) },
		"a stop": func(t *testing.T, s *Store, dir, to string) { must(t, errors.Join(s.Close(), os.Rename(dir, to))) },
	}
	for how, change := range changes {
		for then, end := range ends {
			t.Run(how+", "+then, func(t *testing.T) {
				dir, to, said := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "after"), make(chan string, 16)
				s, err := Open(dir, Options{Fatal: func(err error) { t.Error(err) }, Log: func(format string, _ ...any) { said <- format }})
				must(t, err)
				defer s.Close()
				s.set(t, "a", "1")
				must(t, s.DB.Flush()) // which leaves a spare log
				s.set(t, "b", "2")
				logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
				must(t, err)
				for _, path := range logs {
					must(t, change(path))
				}
				end(t, s, dir, to)
				if len(said) != 1 || !strings.Contains(<-said, "Keep log rotation") {
					t.Error("it is not said, once")
				}
				after, err := Open(to, Options{})
				must(t, err)
				defer after.Close()
				after.want(t, "a", "1", "b", "2")
			})
		}
	}
}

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
			b := s.NewBatch()
			b.Set([]byte("b"), nil)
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
