package main

import (
	"os"
	"path/filepath"
	"testing"
)

// TestAResetThatWasKilled among its files ends at the next start, after which the node is a broker alone.
func TestAResetThatWasKilled(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "n1")
	for _, name := range []string{"reset-1/000002.log", "synced", "node-id", "etcd/member/snap/db"} {
		write(t, data, name, "")
	}
	write(t, data, "setting-aside.json", `{"to":"reset-1","names":["000002.log","node-id","etcd","cluster","synced"]}`)
	run(t, dir, "--data-dir", data, "--metrics-listen", "")
	if moved, _ := os.ReadDir(filepath.Join(data, "reset-1")); len(moved) != 4 {
		t.Errorf("set aside are %v", moved)
	}
}
