package main

import (
	"encoding/json"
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
	refusedCtl(t, data, "the master key in", "rotate_logs")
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

// inForce is what `warren ctl environment` says of a setting.
func inForce(t *testing.T, data, key string) string {
	t.Helper()
	var all map[string]string
	if err := json.Unmarshal([]byte(administer(t, data, "environment", "--formatter", "json")), &all); err != nil {
		t.Fatal(err)
	}
	return all[key]
}

// TestAFileThatIsBeingRewrittenLiftsNoGuard when the logs are rotated just then.
func TestAFileThatIsBeingRewrittenLiftsNoGuard(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	if err := os.Mkdir(filepath.Join(dir, "conf.d"), 0o700); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{
		"c.conf": "include included\n", "included": "loopback_users.admin = true\n", "conf.d/a.conf": "login_failures_user = 3\n",
	}
	for name, text := range files {
		write(t, dir, name, text)
	}
	run(t, dir, "--data-dir", data, "--config", filepath.Join(dir, "c.conf"))
	for name, text := range files {
		refusedCtl(t, data, write(t, dir, name, "\n")+" is empty", "rotate_logs")
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		refusedCtl(t, data, name, "rotate_logs")
		if local, failures := inForce(t, data, "loopback_users.admin"), inForce(t, data, "login_failures_user"); local != "true" || failures != "3" {
			t.Errorf("without %s: loopback_users.admin is %q, login_failures_user %q", name, local, failures)
		}
		write(t, dir, name, text)
	}
	write(t, dir, "included", "# nothing\n")
	write(t, dir, "conf.d/b.conf", "heartbeat = 7\n")
	administer(t, data, "rotate_logs")
	write(t, dir, "included", "")
	write(t, dir, "conf.d/b.conf", "")
	administer(t, data, "rotate_logs")
	if local, heartbeat := inForce(t, data, "loopback_users.admin"), inForce(t, data, "heartbeat"); local != "" || heartbeat != "60" {
		t.Errorf("what was removed on purpose stays: loopback_users.admin is %q, heartbeat %q", local, heartbeat)
	}
}

// TestWhatIsRefusedTakesNoEffect, neither in part nor later.
func TestWhatIsRefusedTakesNoEffect(t *testing.T) {
	dir, key := t.TempDir(), newKey(t, 1)
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data, "--config", write(t, dir, "c.conf", ""), "--encryption-key-file", key)
	write(t, dir, "c.conf", "log.connection.level = error\n")
	write(t, filepath.Dir(key), "key", "half a key")
	limit := inForce(t, data, "disk_free_limit.absolute")
	refusedCtl(t, data, "the master key in", "rotate_logs")
	refusedCtl(t, data, `"plenty"`, "set_disk_free_limit", "plenty")
	p.dial()
	eventually(t, "connections are logged as before", func() bool { return strings.Contains(p.stdout.String(), "connection open") })
	if err := os.Rename(newKey(t, 1), key); err != nil {
		t.Fatal(err)
	}
	administer(t, data, "rotate_logs")
	if now := inForce(t, data, "disk_free_limit.absolute"); now != limit {
		t.Errorf("the limit was %s and is %s", limit, now)
	}
}

// TestASettingThatNeedsAStartIsNotShownAsInForce, and every reload says that it waits.
func TestASettingThatNeedsAStartIsNotShownAsInForce(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data, "--config", write(t, dir, "c.conf", "vhost_max = 5\nheartbeat = 7\n"))
	write(t, dir, "c.conf", "vhost_max = 6\nheartbeat = 8\n")
	administer(t, data, "rotate_logs")
	administer(t, data, "rotate_logs")
	if vhosts, heartbeat := inForce(t, data, "vhost_max"), inForce(t, data, "heartbeat"); vhosts != "5" || heartbeat != "8" {
		t.Errorf("vhost_max is %q, heartbeat %q", vhosts, heartbeat)
	}
	eventually(t, "both reloads have warned", func() bool { return strings.Count(p.stdout.String(), "holds from the next start on") == 2 })
}
