//go:build linux

package main

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/journal"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

// TestAFileSystemWithoutModes, as a folder is that a container shares with its host: the broker starts, and the tools work.
func TestAFileSystemWithoutModes(t *testing.T) {
	needStrace(t)
	refusing := strings.Fields("strace -D -f -q -o /dev/null -e trace=/chmod -e inject=/chmod:error=EINVAL")
	dir := t.TempDir()
	p := launchCommand(t, dir, slices.Concat(refusing, []string{binary, "--data-dir", "d", "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", ""}))
	p.ready()
	command(t, "store", "backup", "--data-dir", filepath.Join(dir, "d"), filepath.Join(dir, "copy"))
	p.stop()
}

// TestAFileSystemWithoutSockets: the tools still reach the broker. If no socket can be made at all it goes on, and says what to do. It does
// not if the socket was asked for, or fails for another reason.
func TestAFileSystemWithoutSockets(t *testing.T) {
	const reached, alone, fails = "is reached", "says what to do", "fails"
	for _, c := range []struct {
		setting, temp string
		errno         syscall.Errno
		want          string
	}{
		{"WARREN_DATA_DIR=.", ".", syscall.EOPNOTSUPP, reached},
		{"WARREN_DATA_DIR=.", ".", syscall.EPERM, reached},
		{"WARREN_DATA_DIR=.", ".", syscall.EIO, reached}, // FUSE
		{"WARREN_DATA_DIR=.", "missing", syscall.EOPNOTSUPP, alone},
		{"WARREN_DATA_DIR=.", "missing", syscall.EAFNOSUPPORT, alone},
		{"WARREN_DATA_DIR=.", "missing", 10047, alone}, // the same on Windows
		{"WARREN_DATA_DIR=.", ".", syscall.EACCES, fails},
		{"WARREN_DATA_DIR=.", ".", syscall.EADDRINUSE, fails},
		{"WARREN_CONTROL_SOCKET=control.sock", ".", syscall.EOPNOTSUPP, fails},
	} {
		t.Run(c.errno.Error(), func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("TMPDIR", c.temp)
			values, err := settings.Load(settings.Sources{Environ: []string{c.setting}})
			must(t, err)
			var said strings.Builder
			p := &program{values: values, logger: zerolog.New(&said), journal: &journal.Journal{}}
			p.remote = newRemote(p.logger)
			socket, err := p.openSocket("control.sock", func(string) (net.Listener, error) {
				return nil, &net.OpError{Op: "listen", Net: "unix", Err: os.NewSyscallError("bind", c.errno)}
			})
			if (err != nil) != (c.want == fails) || (socket != nil) != (c.want == reached) || strings.Contains(said.String(), "set control_socket") != (c.want == alone) {
				t.Fatalf("want that it %s: %v; the log has %s", c.want, err, said.String())
			}
			if socket != nil {
				conn, err := nodes.Dial(t.Context(), "control.sock")
				must(t, err)
				must(t, errors.Join(conn.Close(), socket.close()))
			}
			if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
				t.Errorf("left behind: %v, %v", left, err)
			}
		})
	}
}

// TestAFileSystemWithoutASize is not taken for a full one.
func TestAFileSystemWithoutASize(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("ramfs", dir, "ramfs", 0, ""); err != nil {
		t.Skip("nothing can be mounted here:", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // the removal of the directory reports a failure
	p := run(t, dir, "--data-dir", "d")
	command(t, "send", "--url", "amqp://"+p.addr, "q", "body")
	command(t, "store", "backup", "--data-dir", filepath.Join(dir, "d"), filepath.Join(dir, "copy"))
	p.stop()
}
