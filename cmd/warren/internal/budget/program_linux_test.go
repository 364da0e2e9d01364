package budget

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestReleasedPagesLeaveAndLoseNothing: only a read-only mapping that equals its file stops being resident.
func TestReleasedPagesLeaveAndLoseNothing(t *testing.T) {
	content := bytes.Repeat([]byte("program!"), 1<<17)
	for name, c := range map[string]struct{ patched, writable, leaves bool }{
		"unchanged":         {leaves: true},
		"with a breakpoint": {patched: true},
		"writable":          {writable: true},
	} {
		t.Run(name, func(t *testing.T) {
			path, data := mapCopy(t, content)
			want := bytes.Clone(content)
			if c.patched {
				data[5000], want[5000] = 0xcc, 0xcc
			}
			if !c.writable {
				must(t, syscall.Mprotect(data, syscall.PROT_READ))
			}
			otherPath, other := mapCopy(t, content)
			must(t, syscall.Mprotect(other, syscall.PROT_READ))
			if !bytes.Equal(data, want) || !bytes.Equal(other, content) { // makes them resident
				t.Fatal("the mappings differ from their files")
			}

			release(path)
			if left := mappingsOf(path)[0].kiB["Rss:"]; (left == 0) != c.leaves {
				t.Errorf("%d KiB are resident", left)
			}
			if mappingsOf(otherPath)[0].kiB["Rss:"] == 0 {
				t.Error("another file was released")
			}
			if !bytes.Equal(data, want) {
				t.Error("the content has changed")
			}
		})
	}
}

// mapCopy writes a file, and maps it privately for reading and writing.
func mapCopy(t *testing.T, content []byte) (path string, data []byte) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	path = filepath.Join(dir, "a program")
	must(t, os.WriteFile(path, content, 0o600))
	f, err := os.Open(path)
	must(t, err)
	defer f.Close()
	data, err = syscall.Mmap(int(f.Fd()), 0, len(content), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE)
	must(t, err)
	t.Cleanup(func() { must(t, syscall.Munmap(data)) })
	return path, data
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
