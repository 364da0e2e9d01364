package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestLivesRise whatever is asked for, and keep apart.
func TestLivesRise(t *testing.T) {
	dir := t.TempDir()
	for i, life := range []struct{ least, want uint64 }{{1000, 1000}, {5000, 5000}, {4000, 5100}, {5150, 5200}, {6000, 6000}} {
		s, err := Open(dir, Options{Fatal: func(err error) { t.Error(err) }})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.BeginLife(life.least, 100); err != nil || got != life.want {
			t.Errorf("life %d: %d, %v, want %d", i, got, err, life.want)
		}
		if raised, err := s.RaiseMark(); raised || err != nil || s.Mark() != life.want {
			t.Errorf("nothing was written, and the mark is %d; %v", s.Mark(), err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAMarkRises with what is written, and the next life is behind it. A life that was not kept has never been.
func TestAMarkRises(t *testing.T) {
	fs := vfs.NewMem()
	s := openAt(t, fs)
	_, err := s.BeginLife(1000, 100)
	must(t, err)
	s.put([]byte("z"), nil)
	if raised, err := s.RaiseMark(); !raised || err != nil || s.Mark() != 1001 {
		t.Errorf("the mark is %d, %v", s.Mark(), err)
	}
	must(t, s.Close())
	for range 2 {
		s = openAt(t, fs)
		if life, err := s.NextLife(1000, 100); err != nil || life != 1101 || s.Mark() != 1001 {
			t.Errorf("the next life is %d, the mark %d, %v", life, s.Mark(), err)
		}
		must(t, s.Close())
	}
}
