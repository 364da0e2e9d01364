package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestABackupSavesALogThatWasRemoved on an idle broker, so that a crash afterwards loses nothing.
func TestABackupSavesALogThatWasRemoved(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data, "--metrics-listen", "")
	ch := p.channel()
	_, err := ch.QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	publish(t, ch, "q", "a", "b")
	logs, err := filepath.Glob(filepath.Join(data, "*.log"))
	if err != nil || len(logs) == 0 {
		t.Fatalf("no logs: %v", err)
	}
	for _, path := range logs {
		must(t, os.Remove(path))
	}
	command(t, "backup", "--data-dir", data, filepath.Join(dir, "backup"))
	p.kill()
	if got := drain(t, run(t, dir, "--data-dir", data, "--metrics-listen", ""), "q"); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("the queue has %q", got)
	}
}
