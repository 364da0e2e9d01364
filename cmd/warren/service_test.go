package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// unit is the service of deploy/systemd, with its directories in one of the test.
type unit struct {
	t    *testing.T
	dir  string
	text string
}

func newUnit(t *testing.T) *unit {
	text, err := os.ReadFile("../../deploy/systemd/warren.service")
	if err != nil {
		t.Fatal(err)
	}
	return &unit{t: t, dir: t.TempDir(), text: string(text)}
}

// value returns what the unit assigns to a key.
func (u *unit) value(key string) string {
	u.t.Helper()
	m := regexp.MustCompile(`(?m)^` + key + `=(.*)$`).FindStringSubmatch(u.text)
	if m == nil {
		u.t.Fatalf("the unit has no %s", key)
	}
	return strings.ReplaceAll(m[1], "/var/lib/warren", "state")
}

// exec starts a command line of the unit, in its environment, with these settings.
func (u *unit) exec(line, settings string) *process {
	file := write(u.t, u.dir, "warren.conf", "listen = 127.0.0.1:0\nmanagement_listen = 127.0.0.1:0\nmetrics_listen = 127.0.0.1:0\n"+settings)
	words := strings.Fields(line)
	if words[0] != "/usr/local/bin/warren" {
		u.t.Fatalf("%s does not call Warren", line)
	}
	return launchCommand(u.t, u.dir, append([]string{binary}, words[1:]...), append(strings.Fields(u.value("Environment")), "WARREN_CONFIG="+file)...)
}

// TestTheServiceReloadsAndStaysStopped: systemctl reload fails if the settings do not apply, and systemd does not undo rabbitmqctl stop.
func TestTheServiceReloadsAndStaysStopped(t *testing.T) {
	u := newUnit(t)
	service := u.exec(u.value("ExecStart"), "data_dir = elsewhere\n")
	service.ready()
	if want := "data_dir = elsewhere has no effect: WARREN_DATA_DIR puts the data in state"; !strings.Contains(service.stdout.String(), want) {
		t.Errorf("the log does not say %q: %s", want, service.stdout.String())
	}
	if reload := u.exec(u.value("ExecReload"), "heartbeat = 7\n"); reload.ends() != 0 {
		t.Errorf("valid settings are not reloaded: %s", reload.stderr.String())
	}
	if reload := u.exec(u.value("ExecReload"), "heartbeat = x\n"); reload.ends() == 0 || !strings.Contains(reload.stderr.String(), "the settings stay as they are") {
		t.Errorf("invalid settings: %s", reload.stderr.String())
	}
	u.exec("/usr/local/bin/warren ctl stop", "").ends()
	if code := service.ends(); code != 0 || u.value("Restart") != "on-failure" {
		t.Errorf("with exit code %d and Restart=%s a broker that was told to stop starts again", code, u.value("Restart"))
	}
}

// TestSystemdsJournalIsToldPriorities, in every format, so that journalctl -p warning shows warnings. Other readers get no prefix.
func TestSystemdsJournalIsToldPriorities(t *testing.T) {
	const unknown, invalid, other = "no_such_key = 1\n", "heartbeat = x\n", "0:0"
	for _, c := range []struct{ settings, stream, want string }{
		{unknown, "", `(?ms)^<4>\d+-[^\n]* WRN [^\n]*no_such_key.*^<6>\d+-[^\n]* INF Server startup complete`},
		{unknown + "log.console.stdio = stderr\n", "", `(?m)^<4>\d+-.* WRN .*no_such_key`},
		{unknown + "log.console.formatter = json\n", "", `(?m)^<4>\{"level":"warn".*no_such_key`},
		{unknown + "log.console.formatter.plaintext.format = $level $msg\n", "", `(?m)^<4>warning .*no_such_key`},
		{invalid, "", `^<3>warren: .*heartbeat`},
		{unknown, other, `(?m)^\d+-.* WRN .*no_such_key`},
		{invalid, other, `^warren: .*heartbeat`},
	} {
		dir := t.TempDir()
		journal := write(t, dir, "journal", "")
		var stat syscall.Stat_t
		if err := syscall.Stat(journal, &stat); err != nil {
			t.Fatal(err)
		}
		if c.stream == "" {
			c.stream = fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
		}
		write(t, dir, "warren.conf", c.settings)
		const serve = `exec "$0" --ephemeral --config warren.conf --listen 127.0.0.1:0 --management-listen= --metrics-listen= >>journal 2>&1`
		p := launchCommand(t, dir, []string{"sh", "-c", serve, binary}, "JOURNAL_STREAM="+c.stream)
		var text []byte
		eventually(t, "the broker starts or fails", func() bool {
			text, _ = os.ReadFile(journal)
			return strings.HasSuffix(string(text), "\n") && (c.settings == invalid || strings.Contains(string(text), "Server startup complete"))
		})
		if p.kill(); !regexp.MustCompile(c.want).Match(text) {
			t.Errorf("%q: no %s in\n%s", c.settings, c.want, text)
		}
	}
}

// TestWhoHasNoCapabilitiesIsTheImagesUser: root without them reads no file of that user, and cannot become it.
func TestWhoHasNoCapabilitiesIsTheImagesUser(t *testing.T) {
	for file, user := range map[string]string{"compose.yaml": `user: rabbitmq\b`, "kubernetes/warren.yaml": `runAsUser: 100\b`} {
		text, err := os.ReadFile(filepath.Join("..", "..", "deploy", file))
		if err != nil {
			t.Fatal(err)
		}
		drops, users := strings.Count(string(text), "drop: [ALL]"), len(regexp.MustCompile(`(?m)^ +`+user).FindAll(text, -1))
		if drops == 0 || users < drops {
			t.Errorf("%s drops all capabilities %d times, and names the user %d times", file, drops, users)
		}
	}
}
