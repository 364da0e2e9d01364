//go:build linux

package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/settings"
)

// TestAFileSystemWithoutModes, as a folder is that a container shares with its host: the broker starts, and the tools work.
func TestAFileSystemWithoutModes(t *testing.T) {
	refusing := strings.Fields("strace -D -f -q -o /dev/null -e trace=/chmod -e inject=/chmod:error=EINVAL")
	if out, err := exec.Command(refusing[0], append(refusing[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("strace cannot be used here: %v %s", err, out)
	}
	dir := t.TempDir()
	p := launchCommand(t, dir, slices.Concat(refusing, []string{binary, "--data-dir", "d", "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", ""}))
	p.ready()
	command(t, "store", "backup", "--data-dir", filepath.Join(dir, "d"), filepath.Join(dir, "copy"))
	p.stop()
}

// TestAFileSystemWithoutSockets: the broker goes on, and says what to do. It does not if the socket was asked for, or fails for another reason.
func TestAFileSystemWithoutSockets(t *testing.T) {
	for _, c := range []struct {
		setting string
		errno   syscall.Errno
		goesOn  bool
	}{
		{"WARREN_DATA_DIR=d", syscall.EOPNOTSUPP, true},
		{"WARREN_DATA_DIR=d", syscall.EPERM, true},
		{"WARREN_DATA_DIR=d", syscall.EAFNOSUPPORT, true},
		{"WARREN_DATA_DIR=d", 10047, true}, // the same on Windows
		{"WARREN_DATA_DIR=d", syscall.EACCES, false},
		{"WARREN_CONTROL_SOCKET=d/control.sock", syscall.EOPNOTSUPP, false},
	} {
		values, err := settings.Load(settings.Sources{Environ: []string{c.setting}})
		if err != nil {
			t.Fatal(err)
		}
		var said strings.Builder
		p := &program{values: values, logger: zerolog.New(&said)}
		_, err = p.openSocket("d/control.sock", func(string) (net.Listener, error) {
			return nil, &net.OpError{Op: "listen", Net: "unix", Err: os.NewSyscallError("bind", c.errno)}
		})
		if (err == nil) != c.goesOn || strings.Contains(said.String(), "set control_socket") != c.goesOn {
			t.Errorf("%s, %v: %v; the log has %s", c.setting, c.errno, err, said.String())
		}
	}
}
