package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// logChanges are what log rotation and clean-up jobs do to a file.
var logChanges = map[string]func(path string) error{
	"removed": os.Remove,
	"moved":   func(path string) error { return os.Rename(path, path+".1") },
	"emptied": func(path string) error { return os.Truncate(path, 0) },
	"rotated": func(path string) error {
		return errors.Join(os.Rename(path, path+".1"), os.WriteFile(path, nil, 0o600))
	},
}

// logRescues are the occasions on which a store saves a lost log. Each leaves a directory in to.
var logRescues = map[string]func(t *testing.T, s *Store, dir, to string){
	"a crash behind a write":                       crashBehind("3"),
	"a crash behind a write that begins a new log": crashBehind(strings.Repeat("3", 600<<10)),
	"a copy": func(t *testing.T, s *Store, _, to string) { must(t, s.Checkpoint(to)) },
	"a stop": func(t *testing.T, s *Store, dir, to string) { must(t, errors.Join(s.Close(), os.Rename(dir, to))) },
}

func crashBehind(value string) func(t *testing.T, s *Store, dir, to string) {
	return func(t *testing.T, s *Store, dir, to string) {
		s.set(t, "c", value)
		s.failure.failed.Store(true) // so that closing saves nothing
		must(t, errors.Join(s.Close(), os.Rename(dir, to)))
	}
}

// clearLogsAway tries each change and each rescue on the files that fill returns. It has written the pairs a=1 and b=2.
func clearLogsAway(t *testing.T, fill func(t *testing.T, s *Store) (logs []string)) {
	for how, change := range logChanges {
		for then, rescue := range logRescues {
			t.Run(how+", "+then, func(t *testing.T) {
				dir, to, said := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "after"), make(chan string, 16)
				s, err := Open(dir, Options{Fatal: func(err error) { t.Error(err) }, Log: func(format string, _ ...any) { said <- format }})
				must(t, err)
				defer s.Close()
				for _, path := range fill(t, s) {
					must(t, change(path))
				}
				rescue(t, s, dir, to)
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

func (s *Store) logs(t *testing.T) []string {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(s.dir, "*.log"))
	must(t, err)
	return logs
}

// TestALogThatIsClearedAway costs nothing once the store has written again, made a copy, or stopped.
func TestALogThatIsClearedAway(t *testing.T) {
	clearLogsAway(t, func(t *testing.T, s *Store) []string {
		s.set(t, "a", "1")
		must(t, s.DB.Flush()) // which leaves a spare log
		s.set(t, "b", "2")
		return s.logs(t)
	})
}

// TestAnOlderLogThatIsClearedAway is saved too. A quiet store needs it for long, and a clean-up job that goes by age takes only that one.
func TestAnOlderLogThatIsClearedAway(t *testing.T) {
	clearLogsAway(t, func(t *testing.T, s *Store) []string {
		s.set(t, "a", "1")
		s.beginLog(t, "") // so little that a stop does not flush it
		s.set(t, "b", "2")
		return s.logs(t)[:1]
	})
}

// beginLog fills the memtable, until a new file of the log begins. A small memtable is not flushed then.
func (s *Store) beginLog(t *testing.T, value string) {
	t.Helper()
	for first := s.disk.log.Load(); s.disk.log.Load() == first; {
		s.set(t, slices.Repeat([]string{"z", value}, 500)...)
	}
}

// TestLogsThatPebbleDropsAreNotLost, whether it reuses or removes them.
func TestLogsThatPebbleDropsAreNotLost(t *testing.T) {
	for _, logs := range []int{1, 6} { // Pebble keeps five for reuse
		s, err := Open(t.TempDir(), Options{Log: t.Errorf})
		must(t, err)
		s.reclaimer.close() // so that nothing else tells which logs are flushed
		for range logs {
			s.beginLog(t, strings.Repeat("z", 400))
		}
		for range 2 {
			must(t, s.DB.Flush())
			s.DB.TestOnlyWaitForCleaning()
			s.set(t, "a", "1")
		}
		must(t, s.Close())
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

// TestAFileThatCouldNotBeIdentified is not taken for lost because of that. Its loss is still noticed.
func TestAFileThatCouldNotBeIdentified(t *testing.T) {
	for name, change := range logChanges {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.Symlink(path, path); err != nil { // a loop stands in for an error that passes
			t.Skip(err)
		}
		place, err := identifyPath(path)
		must(t, errors.Join(os.Remove(path), os.WriteFile(path, []byte("text"), 0o600)))
		if err == nil || place.lost(4) {
			t.Errorf("it counts as lost after %v", err)
		}
		if must(t, change(path)); !place.lost(4) {
			t.Errorf("it was %s, and does not count as lost", name)
		}
	}
}
