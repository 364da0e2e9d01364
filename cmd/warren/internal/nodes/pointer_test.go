//go:build unix

package nodes

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

// TestAPointerLeadsOnlyToItsOwnSocket: not from a copy of the data directory, and not into a directory that another user has made.
func TestAPointerLeadsOnlyToItsOwnSocket(t *testing.T) {
	path, copied := filepath.Join(t.TempDir(), "control.sock"), filepath.Join(t.TempDir(), "control.sock")
	l, err := ListenElsewhere(path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	write := func(file string, p pointer) {
		text, _ := json.Marshal(p) // it has only strings and a number
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := pointer{From: path, To: follow(path), User: os.Geteuid()}
	if write(path, p); !listens(path) {
		t.Error("the pointer leads nowhere")
	}
	if write(copied, p); listens(copied) {
		t.Error("a copy leads to the socket")
	}
	p.User++
	if write(path, p); listens(path) {
		t.Error("the pointer leads into another user's directory")
	}
}
