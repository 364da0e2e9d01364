package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestCommandsReportErrorsOfFiles runs its lines in order. A loop of links stands in for a failing disk, and ulimit for a full one.
func TestCommandsReportErrorsOfFiles(t *testing.T) {
	const full, large, loop = "no space left", "file too large", "too many levels"
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	must(t, errors.Join(os.Symlink(binary, filepath.Join(i.dir, "warren")), os.Symlink("loop", filepath.Join(i.dir, "loop"))))
	write(t, i.dir, "enabled_plugins", "[rabbitmq_management].\n")
	i.env = append(i.env, "URL=amqp://"+i.start().addr)
	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{"ulimit -f 0; rabbitmq-plugins disable rabbitmq_management", 0, large},
		{"ulimit -f 0; rabbitmq-plugins set rabbitmq_prometheus", 0, large},
		{"ulimit -f 0; rabbitmq-plugins enable rabbitmq_event_exchange", 70, large},
		{"ulimit -f 0; rabbitmq-plugins enable rabbitmq_prometheus", 0, large},
		{"cat enabled_plugins", 0, "[rabbitmq_management].\n"},
		{"rabbitmq-plugins enable rabbitmq_event_exchange", 0, ""},
		{"ulimit -f 0; rabbitmq-plugins disable --all", 70, large},
		{"ulimit -f 0; rabbitmq-plugins set rabbitmq_management", 70, large},
		{"rabbitmq-plugins --enabled-plugins-file loop list -E", 70, loop},
		{"rabbitmq-plugins --enabled-plugins-file loop disable rabbitmq_event_exchange", 70, loop},
		{"rabbitmq-plugins --enabled-plugins-file loop enable rabbitmq_management", 0, loop},

		{"warren send --url $URL q body", 0, ""},
		{"warren receive --url $URL q >/dev/full", 1, full},
		{"warren receive --url $URL q --follow >/dev/full", 1, full},
		{"mkfifo pipe; exec 3<>pipe 4>pipe 3<&-; warren receive --url $URL q --follow >&4 || echo failed", 0, "failed"},
		{"warren perf -h $URL -C 1 -D 1 >/dev/full", 1, full},
		{"warren ctl --data-dir data export_messages q - >/dev/full", 69, full},
		{"rabbitmqctl export_definitions - >/dev/full", 70, full},
		{"rabbitmqctl list_queues >/dev/full", 70, full},
		{"rabbitmqctl list_queues --formatter csv >/dev/full", 70, full},
		{"warren backup --data-dir data - >/dev/full", 1, full},
		{"warren config effective >/dev/full", 1, full},
		{"warren cluster init --data-dir new --cluster-listen 127.0.0.1:1 >/dev/full", 1, full},
		{"warren cluster token --data-dir new >/dev/full", 1, full},

		{"rabbitmqctl stop_app", 0, ""},
		{"warren store verify data >/dev/full", 1, full},
		{"warren store export data >/dev/full", 1, full},
		{"for f in data/OPTIONS-*; do ln -sf ../loop $f; done; warren store export data", 1, `"queue":"q"`},
		{"rabbitmqctl stop loop", 70, loop},
	} {
		cmd := exec.Command("sh", "-c", c.line)
		cmd.Dir, cmd.Env = i.dir, i.env
		if said, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(said), c.says) {
			t.Errorf("%s: %v: %s", c.line, err, said)
		}
	}
}

func TestOrdersReportErrorsOfFiles(t *testing.T) {
	reset := func(p *program) (string, error) { return p.reset(t.Context(), order{}) }
	becomeFirst := func(p *program) (string, error) { p.running = &server{}; return p.becomeFirst(t.Context(), order{}) }
	for file, do := range map[string]func(*program) (string, error){"LOCK": reset, "cluster/by-cookie": reset, "cluster/node.pem": becomeFirst} {
		v, err := loadSettings(withUnreadable(t, file))
		must(t, err)
		if _, err := do(&program{values: v}); !errors.Is(err, syscall.ELOOP) || strings.Contains(err.Error(), "another") {
			t.Errorf("%s: %v", file, err)
		}
	}
}
