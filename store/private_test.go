package store

import (
	"os"
	"path/filepath"
	"testing"
)

// TestOthersCannotReadTheData in a directory that was made for everybody, with files of an earlier life in it.
func TestOthersCannotReadTheData(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	must(t, os.Mkdir(dir, 0o700))
	for range 2 {
		must(t, os.Chmod(dir, 0o755))
		s, err := Open(dir, Options{Fatal: func(err error) { t.Error(err) }})
		must(t, err)
		info, err := os.Stat(dir)
		must(t, err)
		must(t, s.Close())
		if info.Mode().Perm() != 0o750 {
			t.Errorf("the directory has the mode %v", info.Mode())
		}
	}
}

// TestASharedDirectoryIsReported, and is no error: Kubernetes gives a pod a volume that it does not own.
func TestASharedDirectoryIsReported(t *testing.T) {
	dir, reported := t.TempDir(), false
	must(t, os.Chmod(dir, 0o777|os.ModeSticky))
	s, err := Open(dir, Options{Log: t.Errorf, Exposed: func(error) { reported = true }})
	must(t, err)
	must(t, s.Close())
	if !reported {
		t.Error("nobody is told that others can read the data")
	}
}
