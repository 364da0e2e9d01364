package settings

import (
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// utf16LE is a text as Windows' tools redirect it.
func utf16LE(text string) string {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}

// TestFilesOfEveryEditor: files of settings, of variables, and of passwords say the same however they were saved.
func TestFilesOfEveryEditor(t *testing.T) {
	for form, save := range map[string]func(string) string{
		"plain": func(s string) string { return s }, "with a mark": func(s string) string { return "\xef\xbb\xbf" + s }, "UTF-16": utf16LE,
		"Windows": func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }, "old Macs": func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
	} {
		dir := write(t, map[string]string{
			"c.conf": save("# first\ndefault_user = müller\nheartbeat = 33\n"), "env": save("# first\nNODENAME=rabbit@there\n"), "password": save("söcret\n"),
		})
		at := func(name string) string { return filepath.Join(dir, name) }
		v := load(t, Sources{Files: []string{at("c.conf")}, EnvFile: at("env"), Environ: []string{"RABBITMQ_DEFAULT_PASS_FILE=" + at("password")}})
		if v.Text("default_user") != "müller" || v.Number("heartbeat") != 33 || v.Text("node_name") != "rabbit@there" || v.Text("default_pass") != "söcret" || len(v.Warnings) > 0 {
			t.Errorf("%s: %q %d %q %q, %q", form, v.Text("default_user"), v.Number("heartbeat"), v.Text("node_name"), v.Text("default_pass"), v.Warnings)
		}
	}
	dir := write(t, map[string]string{"c.conf": "# f\xfcr\ndefault_user = m\xfcller\n", "comment.conf": "# f\xfcr\nheartbeat = 1"})
	if _, err := Load(Sources{Files: []string{filepath.Join(dir, "c.conf")}}); err == nil || !strings.Contains(err.Error(), "c.conf:2: ") || !strings.Contains(err.Error(), "UTF-8") {
		t.Errorf("a name that is no UTF-8: %v", err)
	}
	load(t, Sources{Files: []string{filepath.Join(dir, "comment.conf")}})
}

// TestAPasswordThatCannotBeRead is neither shown nor replaced by guest.
func TestAPasswordThatCannotBeRead(t *testing.T) {
	dir := write(t, map[string]string{"c.conf": "default_pass = canary\xe4\n", "empty": "\n"})
	for says, from := range map[string]Sources{
		"default_pass":   {Files: []string{filepath.Join(dir, "c.conf")}},
		"empty is empty": {Environ: []string{"RABBITMQ_DEFAULT_PASS_FILE=" + filepath.Join(dir, "empty")}},
	} {
		if _, err := Load(from); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: %v", says, err)
		}
	}
}

// TestAnAdvancedConfigIsNotSilent: what RabbitMQ would read and this does not is a warning, unless it says nothing.
func TestAnAdvancedConfigIsNotSilent(t *testing.T) {
	for text, warns := range map[string]bool{"[{rabbit, [{heartbeat, 5}]}].": true, "%% nothing\n[].\n": false, "[\n].": false, "": false} {
		dir := write(t, map[string]string{"rabbitmq.conf": "heartbeat = 3\n", "advanced.config": text, "elsewhere.conf": "heartbeat = 3\n"})
		for _, from := range []Sources{
			{Files: []string{filepath.Join(dir, "rabbitmq.conf")}},
			{Environ: []string{"RABBITMQ_ADVANCED_CONFIG_FILE=" + filepath.Join(dir, "advanced")}},
		} {
			if v := load(t, from); (len(v.Warnings) == 1) != warns || warns && !strings.Contains(v.Warnings[0], "advanced.config is not read") {
				t.Errorf("%q: %q", text, v.Warnings)
			}
		}
		if v := load(t, Sources{Files: []string{filepath.Join(dir, "elsewhere.conf")}}); len(v.Warnings) > 0 {
			t.Errorf("beside another file: %q", v.Warnings)
		}
	}
}

// TestTheFirstKeysOfTheAPIsListener have an effect, with TLS and without.
func TestTheFirstKeysOfTheAPIsListener(t *testing.T) {
	for text, want := range map[string]map[string]string{
		"management.listener.port = 7\nmanagement.listener.ip = 127.0.0.1":                                         {"management.tcp.port": "7", "management.tcp.ip": "127.0.0.1"},
		"management.listener.ssl = true":                                                                           {"management.ssl.port": "15672"},
		"management.listener.port = 7\nmanagement.listener.ssl = false\nmanagement.listener.ssl_opts.certfile = c": {"management.tcp.port": "7", "management.ssl.certfile": ""},
		"management.listener.port = 7\nmanagement.listener.ssl = true\nmanagement.listener.ssl_opts.certfile = c\nmanagement.listener.ssl_opts.keyfile = k\n" +
			"management.listener.ssl_opts.verify = verify_peer\nmanagement.listener.ssl_opts.cacertfile = a": {"management.ssl.port": "7", "management.ssl.certfile": "c", "management.ssl.keyfile": "k", "management.tcp.port": "", "management.ssl.verify": "verify_peer"},
	} {
		dir := write(t, map[string]string{"c.conf": text})
		v := load(t, Sources{Files: []string{filepath.Join(dir, "c.conf")}})
		for key, value := range want {
			if got := v.Text(key); got != value {
				t.Errorf("%q: %s is %q", text, key, got)
			}
		}
	}
}

// fileWith returns the sources of one file.
func fileWith(t *testing.T, text string, environ ...string) Sources {
	t.Helper()
	return Sources{Files: []string{filepath.Join(write(t, map[string]string{"c.conf": text}), "c.conf")}, Environ: environ}
}

func TestNoErrorQuotesASecretOfAFile(t *testing.T) {
	for _, rest := range []string{": canary", ":canary", " canary==", " canary\xe4", " = 'it's canary'", ` = "a"canary`, " = '''a'''canary", " = a$(canary)", " =\ncanary"} {
		if _, err := Load(fileWith(t, "default_pass"+rest)); err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("%q: %v", rest, err)
		}
	}
	if _, err := Load(fileWith(t, "default_pass = $(SEED_1)")); err == nil || !strings.Contains(err.Error(), "no variable SEED_1") {
		t.Errorf("a variable that is not set: %v", err)
	}
}

func TestTLSOfTheFirstKeysIsNotLost(t *testing.T) {
	const text = "management.listener.port = 7\nmanagement.listener.ssl = $(TLS)\nzone = $(management.listener.port)"
	if v := load(t, fileWith(t, text, "TLS=true")); v.Text("management.ssl.port") != "7" || v.Said("management.tcp.port") || v.Text("zone") != "7" {
		t.Errorf("port %q has TLS, port %q has none", v.Text("management.ssl.port"), v.Text("management.tcp.port"))
	}
	for _, variable := range []string{"", "TLS=ture"} {
		if _, err := Load(fileWith(t, text, variable)); err == nil || !strings.Contains(err.Error(), ":2: management.listener.ssl") {
			t.Errorf("%q: %v", variable, err)
		}
	}
}

func TestAnOverriddenLineIsNotChecked(t *testing.T) {
	v := load(t, fileWith(t, "heartbeat = CHANGEME\nqueue_types.stream.enabled = false\nheartbeat = 7\nqueue_types.stream.enabled = true"))
	if v.Number("heartbeat") != 7 {
		t.Errorf("heartbeat %s", v.Text("heartbeat"))
	}
}

// TestErlangFilesAreNotSilent also where there is no rabbitmq.conf.
func TestErlangFilesAreNotSilent(t *testing.T) {
	for _, name := range []string{"advanced.config", "rabbitmq.config"} {
		dir := write(t, map[string]string{name: `[{rabbit, [{tcp_listeners, [{"127.0.0.1", 5672}]}]}].`})
		for _, from := range []Sources{
			{Files: []string{filepath.Join(dir, "rabbitmq.conf")}}, {Environ: []string{"RABBITMQ_CONFIG_FILE=" + filepath.Join(dir, "rabbitmq")}},
		} {
			if v := load(t, from); strings.Count(strings.Join(v.Warnings, "\n"), name+" is not read") != 1 {
				t.Errorf("%s: %q", name, v.Warnings)
			}
		}
	}
}

// TestAPatternSkipsDirectories, such as those of a mounted ConfigMap.
func TestAPatternSkipsDirectories(t *testing.T) {
	dir := write(t, map[string]string{"d/..data/a.conf": "heartbeat = 1", "d/a.conf": "heartbeat = 2", "d/old/a.conf": "heartbeat = 3"})
	v := load(t, Sources{Environ: []string{"RABBITMQ_CONFIG_FILES=" + filepath.Join(dir, "d", "*")}})
	if v.Number("heartbeat") != 2 {
		t.Errorf("heartbeat %s", v.Text("heartbeat"))
	}
}

// TestWhatEditorsKeepBesideAFileIsNotRead, though other hidden files are.
func TestWhatEditorsKeepBesideAFileIsNotRead(t *testing.T) {
	dir := write(t, map[string]string{"._a.conf": "\x00\x05\x16\x07", ".#a.conf": "me@host.1", ".a.conf": "channel_max = 7", "a.conf": "heartbeat = 2"})
	for _, path := range []string{dir, filepath.Join(dir, "*")} {
		v := load(t, Sources{Environ: []string{"RABBITMQ_CONFIG_FILES=" + path}})
		if v.Number("heartbeat") != 2 || v.Number("channel_max") != 7 || len(v.Warnings) > 0 {
			t.Errorf("%s: heartbeat %s, channel_max %s, %q", path, v.Text("heartbeat"), v.Text("channel_max"), v.Warnings)
		}
	}
}

func TestAFileThatOnlyRabbitMQWouldReadIsNamed(t *testing.T) {
	dir := write(t, map[string]string{"..data/a": "", "a.conf": "heartbeat = 2", "limits": "heartbeat = 3"})
	v := load(t, Sources{Environ: []string{"RABBITMQ_CONFIG_FILES=" + dir}})
	if v.Number("heartbeat") != 2 || len(v.Warnings) != 1 || !strings.Contains(v.Warnings[0], "limits is not read") {
		t.Errorf("heartbeat %s, %q", v.Text("heartbeat"), v.Warnings)
	}
}

// TestAnUnreadableErlangFileIsNotSilent: it may set anything. A directory stands in for it.
func TestAnUnreadableErlangFileIsNotSilent(t *testing.T) {
	dir := write(t, map[string]string{"rabbitmq.conf": "", "advanced.config/file": ""})
	if v := load(t, Sources{Files: []string{filepath.Join(dir, "rabbitmq.conf")}}); len(v.Warnings) != 1 {
		t.Errorf("%q", v.Warnings)
	}
}
