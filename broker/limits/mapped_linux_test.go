package limits

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestAMappedFileIsNotMemoryInUse, but what the process has allocated is. The file is mapped as an embedded etcd maps its own.
func TestAMappedFileIsNotMemoryInUse(t *testing.T) {
	const size = 96 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	counted := func(file, protection, flags int) int64 {
		before, _ := ResidentMemory()
		data, err := syscall.Mmap(file, 0, size, protection, flags|syscall.MAP_POPULATE)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = syscall.Munmap(data) }()
		after, _ := ResidentMemory()
		return int64(after - before)
	}
	if n := counted(int(f.Fd()), syscall.PROT_READ, syscall.MAP_SHARED); n > size/2 {
		t.Errorf("a file of %d bytes counts for %d", size, n)
	}
	if n := counted(-1, syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON); n < size/2 {
		t.Errorf("%d allocated bytes count for %d", size, n)
	}
}
