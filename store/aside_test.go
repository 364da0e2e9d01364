package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

// TestSetAside: the store's files go, the operator's and other directories stay, and where the moving ended too soon nobody takes what is
// left for a store.
func TestSetAside(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	must(os.MkdirAll(filepath.Join(dir, "etcd", "member"), 0o700))
	fatal := Options{Fatal: func(err error) { t.Error(err) }}
	s, err := Open(dir, fatal)
	must(err)
	written := make(chan struct{})
	b := s.NewBatch()
	b.Set([]byte("key"), []byte("value"))
	s.Commit(b, func() { close(written) })
	<-written
	must(s.Close())
	for _, name := range []string{"warren.conf", "node-id", "000001.values", "000002-1-900.values", "000002-2-500.values.tmp"} {
		must(os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	before, err := filepath.Glob(filepath.Join(dir, "*"))
	must(err)
	to, err := SetAside(dir, "damaged", "node-id", "missing")
	must(err)
	left, err := filepath.Glob(filepath.Join(dir, "*"))
	must(err)
	if want := []string{filepath.Join(dir, "LOCK"), to, filepath.Join(dir, "etcd"), filepath.Join(dir, "warren.conf")}; !slices.Equal(left, want) {
		t.Errorf("%q is left, and not %q", left, want)
	}
	moved, err := filepath.Glob(filepath.Join(to, "*"))
	must(err)
	if len(moved) != len(before)-3 {
		t.Errorf("%q were moved of %q", moved, before)
	}
	must(os.Rename(filepath.Join(to, "synced"), filepath.Join(dir, "synced"))) // as when it ended before the last file
	if s, err := Open(dir, fatal); !errors.Is(err, ErrDamaged) {
		t.Errorf("a directory without most of its files: %v", err)
		if s != nil {
			must(s.Close())
		}
	}
	must(os.Remove(filepath.Join(dir, "synced")))
	s, err = Open(dir, fatal)
	must(err)
	if _, _, err := s.DB.Get([]byte("key")); !errors.Is(err, pebble.ErrNotFound) {
		t.Errorf("what was set aside is there: %v", err)
	}
	must(s.Close())
}

// TestFinishAside does what a SetAside has left undone, once, and nothing on the word of half a note.
func TestFinishAside(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	isUsed := func() bool {
		used, err := Used(dir)
		must(t, err)
		return used
	}
	finds := func(want string, used bool) {
		t.Helper()
		if to, err := FinishAside(dir); to != want || err != nil || isUsed() != used {
			t.Fatalf("moved to %q, used: %v: %v", to, isUsed(), err)
		}
	}
	write("000002.log", "")
	write("synced", "")
	write(movingFile, `{"to":"reset-1","names":["000002.log"`)
	finds("", true)
	to, err := SetAside(dir, "reset", "\x00") // no file can have this name
	if err == nil || !isUsed() {
		t.Fatal("the moving has not ended too soon")
	}
	note, err := os.ReadFile(filepath.Join(dir, movingFile))
	if err != nil {
		t.Fatal(err)
	}
	write(movingFile, strings.Replace(string(note), `\u0000`, "missing", 1))
	finds(to, false)
	write("synced", "")
	finds("", true)
}

// TestOnlyAKeptCopySharesItsValues: it must take no space, and a backup must survive a bad sector.
func TestOnlyAKeptCopySharesItsValues(t *testing.T) {
	dir, backup := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	s, err := Open(dir, smallOptions(t, nil))
	must(t, err)
	s.appendEntries(1, 0, 4)
	kept, err := s.KeepCopy("kept")
	must(t, errors.Join(err, s.Checkpoint(backup), s.Close()))
	original, err := os.Stat(filepath.Join(dir, "000001.values"))
	must(t, err)
	for _, to := range []string{kept, backup} {
		if copied, err := os.Stat(filepath.Join(to, "000001.values")); err != nil || os.SameFile(original, copied) != (to == kept) {
			t.Errorf("%s shares the file: %v, %v", to, os.SameFile(original, copied), err)
		}
	}
}
