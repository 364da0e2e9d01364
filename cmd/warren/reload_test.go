package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// refusedCtl runs `warren ctl` for the broker of a directory, which has to fail with some words.
func refusedCtl(t *testing.T, data, says string, args ...string) {
	t.Helper()
	said, err := exec.Command(binary, append([]string{"ctl", "--data-dir", data}, args...)...).CombinedOutput()
	if err == nil || !strings.Contains(string(said), says) {
		t.Errorf("ctl %q does not fail with %q: %v: %s", args, says, err, said)
	}
}

// TestAReloadThatFailsIsSaidToWhoAsks, and the log files are opened anew all the same.
func TestAReloadThatFailsIsSaidToWhoAsks(t *testing.T) {
	dir := t.TempDir()
	data, log, key := filepath.Join(dir, "data"), filepath.Join(dir, "warren.log"), newKey(t, 1)
	run(t, dir, "--data-dir", data, "--config", write(t, dir, "c.conf", ""), "--log-file", log, "--encryption-key-file", key)
	write(t, dir, "c.conf", "channel_max = none\n")
	if err := os.Remove(log); err != nil {
		t.Fatal(err)
	}
	refusedCtl(t, data, "c.conf:1: channel_max", "rotate_logs")
	if err := os.Remove(log); err != nil {
		t.Fatalf("the log is not opened anew: %v", err)
	}
	write(t, dir, "c.conf", "")
	if err := os.Mkdir(log, 0o700); err != nil {
		t.Fatal(err)
	}
	refusedCtl(t, data, "the log file "+log, "rotate_logs")
	write(t, filepath.Dir(key), "key", "half a key")
	refusedCtl(t, data, "the master key in", "set_disk_free_limit", "1MB")
}

// TestTheOldMasterKeyCanGoOnceRotateLogsHasSucceeded, as a script would have it.
func TestTheOldMasterKeyCanGoOnceRotateLogsHasSucceeded(t *testing.T) {
	key, dir := newKey(t, 1), t.TempDir()
	data, vhosts := filepath.Join(dir, "data"), []string{`{"name":"/"}`}
	for i := range 100 {
		vhosts = append(vhosts, fmt.Sprintf(`{"name":"v%d","encrypted":true}`, i))
	}
	p := run(t, dir, "--data-dir", data, "--encryption-key-file", key)
	administer(t, data, "import_definitions", write(t, dir, "d.json", `{"vhosts":[`+strings.Join(vhosts, ",")+`]}`))
	change := func(octets ...byte) {
		if err := os.Rename(newKey(t, octets...), key); err != nil {
			t.Fatal(err)
		}
	}
	change(2)
	refusedCtl(t, data, "still needs its old master key", "rotate_logs")
	change(2, 1)
	administer(t, data, "rotate_logs")
	p.kill()
	change(2)
	run(t, dir, "--data-dir", data, "--encryption-key-file", key)
	administer(t, data, "rotate_logs")
}

// TestAMistakeInTheSettingsDoesNotHideABroker whose directory is named.
func TestAMistakeInTheSettingsDoesNotHideABroker(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	run(t, dir, "--data-dir", data)
	t.Setenv("WARREN_CONFIG", write(t, dir, "c.conf", "channel_max = none\n"))
	administer(t, data, "list_queues")
	administer(t, "elsewhere", "--data-dir", data, "stop")
}
