package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// profile returns the content of a profile that a command has written.
func (i *image) profile(name string) []byte {
	i.t.Helper()
	packed, err := os.ReadFile(filepath.Join(i.dir, name))
	if err != nil {
		i.t.Fatal(err)
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		i.t.Fatalf("%s: %v", name, err)
	}
	content, err := io.ReadAll(unpacked)
	if err != nil {
		i.t.Fatalf("%s: %v", name, err)
	}
	return content
}

// TestAProcessShowsWhatItDoes, with its broker and without.
func TestAProcessShowsWhatItDoes(t *testing.T) {
	i := newImage(t, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RABBITMQ_NODE_PORT=0")
	i.start()
	for _, runs := range []bool{true, false} {
		if stacks := i.must("rabbitmq-diagnostics maybe_stuck"); strings.Contains(stacks, `"raftlog.applier"`) != runs || !strings.Contains(stacks, "main.main") {
			t.Errorf("the broker runs: %v; stacks: %s", runs, stacks)
		}
		i.must("rabbitmq-diagnostics profile cpu cpu.pprof --duration 0.01")
		i.must("rabbitmq-diagnostics profile heap heap.pprof")
		for name, unit := range map[string]string{"cpu.pprof": "nanoseconds", "heap.pprof": "inuse_space"} {
			if !bytes.Contains(i.profile(name), []byte(unit)) {
				t.Errorf("%s has no %s", name, unit)
			}
		}
		i.must("rabbitmqctl stop_app")
	}
}

// TestOneProfileOfTheProcessorAtATime: a second is refused and leaves no file, until the client of the first has gone.
func TestOneProfileOfTheProcessorAtATime(t *testing.T) {
	i := newImage(t, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RABBITMQ_NODE_PORT=0")
	i.start()
	first := exec.CommandContext(t.Context(), filepath.Join(i.dir, "rabbitmq-diagnostics"), "profile", "cpu", "first", "--duration", "3600")
	first.Dir, first.Env = i.dir, i.env
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	sampling := func() bool {
		return strings.Contains(i.must("rabbitmq-diagnostics maybe_stuck"), "pprof.profileWriter")
	}
	eventually(t, "the first profile has begun", sampling)

	const second = "rabbitmq-diagnostics profile cpu second -d 0.01"
	out, code := i.exec(second)
	if left, _ := filepath.Glob(filepath.Join(i.dir, "second*")); code != 69 || !strings.Contains(out, "another profile") || len(left) > 0 {
		t.Errorf("exit code %d, files %q: %s", code, left, out)
	}
	_, _ = first.Process.Kill(), first.Wait()
	eventually(t, "the first profile has ended", func() bool { return !sampling() })
	i.must(second)
}
