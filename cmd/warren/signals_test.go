package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestNoSIGTERMCutsAStopShort: scripts repeat it until the process is gone, and supervisors send it after their stop command.
func TestNoSIGTERMCutsAStopShort(t *testing.T) {
	t.Parallel()
	for _, byCommand := range []bool{false, true} {
		dir := t.TempDir()
		data := filepath.Join(dir, "data")
		p := run(t, dir, "--data-dir", data, "--metrics-listen", "")
		if byCommand {
			command(t, "ctl", "--data-dir", data, "stop")
		}
		for p.cmd.Process.Signal(syscall.SIGTERM) == nil {
			continue
		}
		if code := p.ends(); code != 0 {
			t.Errorf("stopped by a command: %v; %v", byCommand, p.cmd.ProcessState)
		}
	}
}

var interruptions = []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP}

// interrupted runs a command until it has begun, sends it a signal, and returns its exit code and all that it has said.
func interrupted(t *testing.T, s syscall.Signal, begun func(said string) bool, args ...string) (code int, all string) {
	t.Helper()
	cmd, said := exec.CommandContext(t.Context(), binary, args...), &output{}
	cmd.Stdout, cmd.Stderr = said, said
	must(t, cmd.Start())
	eventually(t, "the command has begun", func() bool { return begun(said.String()) })
	must(t, cmd.Process.Signal(s))
	_ = cmd.Wait() // the exit code tells
	return cmd.ProcessState.ExitCode(), said.String()
}

func TestAnInterruptedCommandLeavesNoPartOfItsFile(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	hasFiles := func(string) bool {
		files, err := os.ReadDir(to)
		return err != nil || len(files) > 0
	}
	for _, s := range interruptions {
		dir := t.TempDir() // a broker takes one profile at a time
		data := filepath.Join(dir, "data")
		run(t, dir, "--data-dir", data, "--metrics-listen", "")
		code, said := interrupted(t, s, hasFiles, "ctl", "--data-dir", data, "profile", "cpu", filepath.Join(to, "cpu"), "--duration", "60")
		if code < 1 || !strings.Contains(said, "is not written") || hasFiles(said) {
			t.Fatalf("%v: exit code %d, files are left: %v; %s", s, code, hasFiles(said), said)
		}
	}
}

func TestAnInterruptedLoadWritesItsReport(t *testing.T) {
	t.Parallel()
	p := run(t, t.TempDir(), "--ephemeral")
	for _, s := range interruptions {
		report := filepath.Join(t.TempDir(), "load.json")
		code, said := interrupted(t, s, func(said string) bool { return strings.Contains(said, "sent") }, "perf", "-h", "amqp://"+p.addr, "-r", "10", "--json", report)
		if written, err := os.ReadFile(report); code != 0 || len(written) == 0 {
			t.Errorf("%v: exit code %d, %v; %s", s, code, err, said)
		}
	}
}
