package store

import (
	"errors"
	"testing"
)

// cached is a file that knows how much of it is not on the disk.
type cached struct {
	dirty, most, syncs int
	broken             error
}

func (c *cached) Write(p []byte) (int, error) {
	c.dirty += len(p)
	c.most = max(c.most, c.dirty)
	return len(p), nil
}

func (c *cached) Sync() error {
	c.dirty, c.syncs = 0, c.syncs+1
	return c.broken
}

// TestASteadyFileIsSyncedAsItGrows, and a failed sync is not lost: the last one would succeed.
func TestASteadyFileIsSyncedAsItGrows(t *testing.T) {
	file, part := &cached{}, make([]byte, 1<<20)
	w := Steady(file)
	for range 100 {
		if _, err := w.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if file.most > 16<<20 || file.syncs > 20 {
		t.Errorf("%d bytes waited for one of %d syncs", file.most, file.syncs)
	}
	file.broken = errors.New("no space")
	if _, err := w.Write(make([]byte, steadyBytes)); !errors.Is(err, file.broken) {
		t.Error(err)
	}
}
