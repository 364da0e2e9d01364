//go:build linux || darwin || windows

package limits

import (
	"math"
	"path/filepath"
	"testing"
)

// TestNoMoreMemoryIsCountedThanHasAddresses: a program of 32 bits on a larger machine would fail before its alarm came.
func TestNoMoreMemoryIsCountedThanHasAddresses(t *testing.T) {
	if total, err := TotalMemory(); err != nil || total < 64<<20 || total > math.MaxInt {
		t.Errorf("%d bytes: %v", total, err)
	}
}

func TestTheDiskOfADirectoryIsMeasured(t *testing.T) {
	dir := t.TempDir()
	if free, total, err := DiskSpace(dir); err != nil || free == 0 || free > total {
		t.Errorf("%d of %d bytes are free: %v", free, total, err)
	}
	if _, _, err := DiskSpace(filepath.Join(dir, "none")); err == nil {
		t.Error("a directory that is not there has a disk")
	}
}
