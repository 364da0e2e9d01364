package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestVariablesThatAreNoSingleSetting: each has its effect, or a warning. None prevents the start, or names a log file by accident.
func TestVariablesThatAreNoSingleSetting(t *testing.T) {
	for _, c := range []struct{ environ, settings, warning string }{
		{"RABBITMQ_LOG=debug", "log.default.level=debug", ""},
		{"RABBITMQ_LOG=error,connection=debug,queue,-ra,+color,", "log.default.level=error log.connection.level=debug log.queue.level=info log.ra.level=none", ""},
		{"RABBITMQ_LOG=+json", "log.console.formatter=json log.file.formatter=json log.default.level=", ""},
		{"RABBITMQ_LOG=debug WARREN_LOG_DEFAULT_LEVEL=error", "log.default.level=error", ""},
		{"RABBITMQ_LOG=prelaunch=debug,error", "log.default.level=error", "RABBITMQ_LOG: log.prelaunch.level has no effect"},
		{"RABBITMQ_LOG=queue=loud", "log.queue.level=", `RABBITMQ_LOG: log.queue.level: "loud"`},
		{"RABBITMQ_LOGS=-stderr", "log.file=- log.console.stdio=stderr", ""},
		{"RABBITMQ_LOGS=syslog:", "log.file=- log.syslog=true", ""},
		{"RABBITMQ_LOGS=exchange:", "log.file=-", ""},
		{"RABBITMQ_LOGS=stderr", "log.file=stderr log.console.stdio=stdout", ""},
		{"RABBITMQ_QUORUM_DIR=/fast", "data_dir=warren-data", "RABBITMQ_QUORUM_DIR has no effect"},
		{"RABBITMQ_STREAM_DIR=/large", "data_dir=warren-data", "RABBITMQ_STREAM_DIR has no effect"},
	} {
		v := load(t, Sources{Environ: strings.Fields(c.environ)})
		for pair := range strings.FieldsSeq(c.settings) {
			if key, want, _ := strings.Cut(pair, "="); v.Text(key) != want {
				t.Errorf("%s: %s is %q, want %q", c.environ, key, v.Text(key), want)
			}
		}
		if said := strings.Join(v.Warnings, "\n"); !strings.HasPrefix(said, c.warning) || c.warning == "" && said != "" {
			t.Errorf("%s: warnings %q, want %q", c.environ, said, c.warning)
		}
	}
}

func TestLevelsInTheFileOfVariablesOverrideTheConfiguration(t *testing.T) {
	dir := write(t, map[string]string{"env": "LOG=debug\n", "c.conf": "log.default.level = error\n"})
	v := load(t, Sources{EnvFile: filepath.Join(dir, "env"), Files: []string{filepath.Join(dir, "c.conf")}})
	if got := v.Text("log.default.level"); got != "debug" || len(v.Warnings) != 0 {
		t.Errorf("level %q, warnings %q", got, v.Warnings)
	}
}

// TestADataDirectoryThatIsOverruledIsToldOf, if a file has named another: the data would fill a disk that was not meant for them.
func TestADataDirectoryThatIsOverruledIsToldOf(t *testing.T) {
	file := filepath.Join(t.TempDir(), "warren.conf")
	if err := os.WriteFile(file, []byte("data_dir = /first\ndata_dir = /big\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		from    Sources
		warning string
	}{
		{Sources{Files: []string{file}}, ""},
		{Sources{Files: []string{file}, Flags: map[string]string{"data_dir": "/big/"}}, ""},
		{Sources{Environ: []string{"WARREN_DATA_DIR=/big"}, Flags: map[string]string{"data_dir": "/small"}}, ""},
		{Sources{Files: []string{file}, Flags: map[string]string{"data_dir": "/small"}}, file + ":2: data_dir = /big has no effect: --data-dir puts the data in /small"},
		{Sources{Files: []string{file}, Environ: []string{"WARREN_DATA_DIR=/small"}}, file + ":2: data_dir = /big has no effect: WARREN_DATA_DIR puts the data in /small"},
	} {
		if got := strings.Join(load(t, c.from).Warnings, "; "); got != c.warning {
			t.Errorf("%+v: %q, not %q", c.from, got, c.warning)
		}
	}
}
