package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestADirectoryIsHeldUnderAllItsNames, also against its own process.
func TestADirectoryIsHeldUnderAllItsNames(t *testing.T) {
	parent := t.TempDir()
	t.Chdir(parent)
	s, err := Open("data", Options{})
	must(t, err)
	must(t, os.Symlink("data", "link"))
	for _, readOnly := range []bool{true, false} {
		for _, name := range []string{"link", filepath.Join(parent, "data")} {
			if _, err := Open(name, Options{ReadOnly: readOnly}); !errors.Is(err, ErrInUse) {
				t.Fatalf("as %s: %v", name, err)
			}
		}
	}
	must(t, s.Close())
}
