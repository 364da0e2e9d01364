package ctl

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestCommandsSayThatNoNodeAnswers, instead of succeeding or blaming something else.
func TestCommandsSayThatNoNodeAnswers(t *testing.T) {
	f := newFake(t, nil)
	f.server.Close()
	for _, cmd := range commands {
		waits := strings.HasPrefix(cmd.name, "await_") || cmd.name == "wait"
		if cmd.offline || cmd.least > 0 || waits || cmd.name == "import_definitions" {
			continue
		}
		if _, stderr, code := f.run(ownTool, cmd.name); code != exitUnavailable {
			t.Errorf("%s: exit code %d, %s", cmd.name, code, stderr)
		}
	}
}

func TestAReportCoversEveryVHost(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"n"}`, "GET /api/vhosts": `[{"name":"/"},{"name":"shop"}]`,
		"GET /api/queues/%2F": `[{"name":"hello","messages":1}]`, "GET /api/queues/shop": `[{"name":"orders","messages":2}]`,
	})
	if out := mustRun(t, f, "report"); !strings.Contains(out, "\nhello\t1\n") || !strings.Contains(out, "\norders\t2\n") {
		t.Error(out)
	}
}

func TestTheEnvironmentIsShownWithoutSecrets(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it is read from /proc")
	}
	broker := exec.CommandContext(t.Context(), "cat")
	broker.Env = []string{
		"WARREN_ENCRYPTION_TRANSIT_TOKEN=canary", "WARREN_DEFINITIONS_HTTPS_URL=https://h/?canary", "WARREN_URL=http://u:canary@h", "RABBITMQ_DEFAULT_PASS=canary",
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-setcookie canary", "RABBITMQ_SERVER_START_ARGS=-rabbit default_pass canary",
		"RABBITMQ_SERVER_ERL_ARGS=+S shown", "RABBITMQ_DEFAULT_PASS_FILE=/shown", "WARREN_DATA_DIR=/keys/shown",
	}
	in, err := broker.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	echo, err := broker.StdoutPipe()
	if err != nil || broker.Start() != nil {
		t.Fatal("cat does not start", err)
	}
	defer func() { _, _ = in.Close(), broker.Wait() }()
	fmt.Fprintln(in)
	if _, err := echo.Read(make([]byte, 1)); err != nil { // now it has its environment
		t.Fatal(err)
	}
	f := newFake(t, map[string]string{"GET /api/overview": `{"node":"n"}`, "GET /api/nodes/n": fmt.Sprintf(`{"os_pid":%d}`, broker.Process.Pid)})
	for _, formatter := range []string{"table", "json"} {
		if out, stderr, _ := f.run(diagnostics, "os_env", "--formatter", formatter); strings.Contains(out, "canary") || strings.Count(out, "shown") != 3 {
			t.Error(out, stderr)
		}
	}
}

func TestTheTailOfALogHasAllLinesThatAreAskedFor(t *testing.T) {
	file, line := filepath.Join(t.TempDir(), "log"), strings.Repeat("x", 99_999)+"\n"
	if err := os.WriteFile(file, []byte(strings.Repeat(line, 30)), 0o600); err != nil {
		t.Fatal(err)
	}
	f := newFake(t, map[string]string{"GET /api/overview": `{"node":"n"}`, "GET /api/nodes/n": fmt.Sprintf(`{"log_files":["<stdout>",%q]}`, file)})
	for number, want := range map[string]int{"1": 1, "11": 11, "25": 25, "30": 30, "1000": 30} {
		if out, stderr, _ := f.run(diagnostics, "log_tail", "-N", number); out != strings.Repeat(line, want) {
			t.Errorf("-N %s: %d bytes, %s", number, len(out), stderr)
		}
	}
}
