package settings

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestTheFileOfVariables is read as a shell would read it, as far as it is assignments; the environment itself wins.
func TestTheFileOfVariables(t *testing.T) {
	dir := write(t, map[string]string{
		"env.conf": "# comment\n\nNODENAME=hare@burrow\nexport RABBITMQ_DEFAULT_USER='a b'\nDEFAULT_VHOST=\"c # d\" # a comment\n" +
			"DEFAULT_PASS=from-the-file\nNODE_PORT=7001\nCONFIG_FILE=" + "DIR/c.conf\n" +
			"SERVER_ADDITIONAL_ERL_ARGS=\"+S 2\"\nLOG_BASE=$(pwd)/log\nif [ -f x ]; then\nMNESIA_BASE='open\nPID_FILE=a b\n",
		"c.conf": "heartbeat = 9\n",
	})
	file := filepath.Join(dir, "env.conf")
	rewrite(t, file, "DIR", dir)
	for what, from := range map[string]Sources{
		"its place":    {EnvFile: file, Environ: []string{"RABBITMQ_DEFAULT_PASS=from-the-environment"}},
		"the variable": {EnvFile: filepath.Join(dir, "none"), Environ: []string{"RABBITMQ_DEFAULT_PASS=from-the-environment", "RABBITMQ_CONF_ENV_FILE=" + file}},
	} {
		v := load(t, from)
		for key, want := range map[string]string{
			"node_name": "hare@burrow", "default_user": "a b", "default_vhost": "c # d", "default_pass": "from-the-environment",
			"node_port": "7001", "heartbeat": "9", "log.dir": "", "data_dir": "warren-data", "pid_file": "",
		} {
			if got := v.Text(key); got != want {
				t.Errorf("%s: %s is %q, want %q", what, key, got, want)
			}
		}
		for line, says := range map[string]string{
			":9:": "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS has no effect", ":10:": "worked out by a shell", ":11:": "is no assignment",
			":12:": "not closed", ":13:": `"b" stands behind`,
		} {
			if !slices.ContainsFunc(v.Warnings, func(w string) bool { return strings.HasPrefix(w, file+line) && strings.Contains(w, says) }) {
				t.Errorf("%s: no warning of line %s%s in %q", what, line, says, v.Warnings)
			}
		}
	}
	if v := load(t, Sources{EnvFile: filepath.Join(dir, "none")}); len(v.Warnings) != 0 {
		t.Errorf("a file that is not there: %q", v.Warnings)
	}
	if _, err := Load(Sources{EnvFile: dir}); err == nil {
		t.Error("a directory is read")
	}
}

// TestVariablesInTheFileOfVariables come from the environment, or from lines above; a first user that cannot be worked out is not
// guest.
func TestVariablesInTheFileOfVariables(t *testing.T) {
	dir := write(t, map[string]string{
		"env": "WHERE=/srv\nMNESIA_BASE=${WHERE}/$KIND\nDEFAULT_USER=\"$SEED\"\nDEFAULT_PASS='$SEED'\nLOG_BASE=$NOWHERE/log\n",
		"bad": "NODENAME=a@b\nDEFAULT_USER=$SEED\n",
	})
	v := load(t, Sources{EnvFile: filepath.Join(dir, "env"), Environ: []string{"KIND=data", "SEED=app"}})
	if v.Text("data_dir") != "/srv/data" || v.Text("default_user") != "app" || v.Text("default_pass") != "$SEED" || v.Said("log.dir") {
		t.Errorf("%q, %q, %q, %q", v.Text("data_dir"), v.Text("default_user"), v.Text("default_pass"), v.Text("log.dir"))
	}
	if !slices.ContainsFunc(v.Warnings, func(w string) bool { return strings.Contains(w, ":5: ") && strings.Contains(w, "NOWHERE") }) {
		t.Errorf("warnings %q", v.Warnings)
	}
	if _, err := Load(Sources{EnvFile: filepath.Join(dir, "bad")}); err == nil || !strings.Contains(err.Error(), "bad:2: ") {
		t.Errorf("a user that cannot be worked out: %v", err)
	}
}

func TestNoMessageQuotesASecretOfTheFileOfVariables(t *testing.T) {
	for _, name := range []string{"DEFAULT_PASS", "export RABBITMQ_DEFAULT_PASS", "ERLANG_COOKIE"} {
		for _, rest := range []string{"=pa$canary", "=`canary`", "=pa canary", " = canary", `="canary\\"`} {
			v, err := Load(Sources{EnvFile: filepath.Join(write(t, map[string]string{"env": name + rest}), "env")})
			if err == nil {
				err = errors.New(strings.Join(v.Warnings, "\n"))
			}
			if strings.Contains(err.Error(), "canary") || !strings.Contains(err.Error(), "env:1: ") {
				t.Errorf("%s%s: %v", name, rest, err)
			}
		}
	}
}

// FuzzAssignment: whatever stands in a line, a name is a name, and what is taken for a value stands in the line.
func FuzzAssignment(f *testing.F) {
	for _, line := range []string{"A=b", "export A='b c' # d", `A="x`, "A", "=", "A=$B", "A=b c", "export =", "A=''"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		name, value, ok, err := assignment(line, func(string) (string, bool) { return "", false })
		if ok && (err != nil || name == "" || strings.ContainsAny(name, " ='\"$") || !strings.Contains(line, value)) {
			t.Errorf("%q is %q = %q, %v", line, name, value, err)
		}
	})
}

// rewrite puts one text in the place of another in a file.
func rewrite(t *testing.T, file, what, with string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, []byte(strings.ReplaceAll(string(text), what, with)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestWhatAShellReadsOtherwiseIsAWarning(t *testing.T) {
	for line, want := range map[string]int{
		`NODENAME=rabbit@"host"`: 1, "DEFAULT_PASS=canary;": 1, "MNESIA_BASE=~/data": 1, `DEFAULT_PASS='~a;"'`: 0, "DEFAULT_PASS=a~b # it's a=b;": 0,
	} {
		v := load(t, Sources{EnvFile: filepath.Join(write(t, map[string]string{"env": line}), "env")})
		if len(v.Warnings) != want || strings.Contains(strings.Join(v.Warnings, ""), "canary") {
			t.Errorf("%s: %q", line, v.Warnings)
		}
	}
}
