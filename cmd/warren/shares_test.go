//go:build linux

package main

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// refusing starts a broker to which some system calls fail with an error.
func refusing(t *testing.T, dir, calls, errno string, args ...string) *process {
	t.Helper()
	strace := []string{"strace", "-D", "-f", "-q", "-o", "/dev/null", "-e", "trace=" + calls, "-e", "inject=" + calls + ":error=" + errno}
	if out, err := exec.Command(strace[0], append(strace[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("strace cannot be used here: %v %s", err, out)
	}
	broker := []string{binary, "--data-dir", "d", "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", ""}
	return launchCommand(t, dir, slices.Concat(strace, broker, args))
}

// TestAFileSystemWithoutModes, as a folder is that a container shares with its host: the broker starts, and the tools work.
func TestAFileSystemWithoutModes(t *testing.T) {
	dir := t.TempDir()
	p := refusing(t, dir, "/chmod", "EINVAL")
	p.ready()
	command(t, "store", "backup", "--data-dir", filepath.Join(dir, "d"), filepath.Join(dir, "copy"))
	p.stop()
}

// TestAFileSystemWithoutSockets: the broker says what to do, and goes on to its port, which the injected error hits too. A socket that was
// asked for has to be there.
func TestAFileSystemWithoutSockets(t *testing.T) {
	dir := t.TempDir()
	p := refusing(t, dir, "bind", "EOPNOTSUPP")
	if p.ends(); !strings.Contains(p.stdout.String(), "set control_socket") || !strings.Contains(p.stderr.String(), "127.0.0.1:0") {
		t.Errorf("the broker says %s%s", p.stdout.String(), p.stderr.String())
	}
	p = refusing(t, dir, "bind", "EOPNOTSUPP", "--control-socket", "own.sock")
	if code := p.ends(); code != 1 || !strings.Contains(p.stderr.String(), "own.sock") {
		t.Errorf("exit code %d: %s", code, p.stderr.String())
	}
}
