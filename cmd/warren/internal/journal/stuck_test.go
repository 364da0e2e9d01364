package journal

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestARotatedFileThatCannotMoveIsNotOverwritten(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log")
	err := errors.Join(os.WriteFile(name, []byte("new"), 0o600), os.WriteFile(name+".0", []byte("old"), 0o600), os.MkdirAll(name+".1/obstacle", 0o700))
	if err != nil {
		t.Fatal(err)
	}
	err = (&rotation{count: 2}).rotate(name)
	if text, _ := os.ReadFile(name + ".0"); err == nil || string(text) != "old" {
		t.Errorf("it holds %q: %v", text, err)
	}
}
