package settings

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestSettingsAmongErlangsArguments override the file, and yield to a setting's own variable.
func TestSettingsAmongErlangsArguments(t *testing.T) {
	from := fileWith(t, "consumer_timeout = 1", "WARREN_HEARTBEAT=9", "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+
		`-rabbit log [{console, [{level, error}]}] disk_free_limit 2000 heartbeat 8 channel_max 5 consumer_timeout false +S 2:2 -kernel frame_max 9000 `+
		`-rabbitmq_management load_definitions "/d.json" -rabbit default_user <<"ann">> default_pass "a canary in a cage" loopback_users [] ssl_options [{password,"canary"}] frame_max 12 zone`)
	from.EnvFile = filepath.Join(write(t, map[string]string{"env": `SERVER_START_ARGS="-rabbit channel_max 6"`}), "env")
	v := load(t, from)
	for key, want := range map[string]string{
		"disk_free_limit.absolute": "2000", "heartbeat": "9", "channel_max": "6", "consumer_timeout": "undefined", "frame_max": "131072",
		"management.load_definitions": "/d.json", "default_user": "ann", "default_pass": "a canary in a cage", "loopback_users": "none",
	} {
		if got := v.Text(key); got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
	all := strings.Join(v.Warnings, "\n")
	for _, name := range []string{"log", "ssl_options", "frame_max"} {
		if len(v.Warnings) != 3 || !strings.Contains(all, "-rabbit "+name+" has no effect") || strings.Contains(all, "canary") {
			t.Errorf("%s: warnings\n%s", name, all)
		}
	}
}

func TestAWatermarkAmongErlangsArgumentsOverridesAnAbsoluteOne(t *testing.T) {
	for value, stays := range map[string]bool{"0.5": false, "much": true} {
		v := load(t, fileWith(t, "vm_memory_high_watermark.absolute = 1GB", "RABBITMQ_SERVER_START_ARGS=-rabbit vm_memory_high_watermark "+value))
		if got := v.Said("vm_memory_high_watermark.absolute"); got != stays {
			t.Errorf("with %s, the file's limit holds: %v", value, got)
		}
	}
}

// TestErlangsArgumentsDoNotMoveTheData: an upgraded broker would start empty.
func TestErlangsArgumentsDoNotMoveTheData(t *testing.T) {
	v := load(t, fileWith(t, "data_dir = here", `RABBITMQ_SERVER_START_ARGS=-rabbit data_dir "elsewhere"`))
	if got := v.Text("data_dir"); got != "here" || len(v.Warnings) != 1 {
		t.Errorf("the directory is %q, with the warnings %q", got, v.Warnings)
	}
}

func FuzzErlangArguments(f *testing.F) {
	f.Add(`-rabbit log [{console, [{level, error}]}] default_user <<"a b">> heartbeat '8' +S 2:2`)
	f.Add(`] -rabbitmq_management load_definitions "/d [`)
	f.Fuzz(func(t *testing.T, text string) {
		squeeze := strings.NewReplacer(" ", "", "\t", "", "\n", "", "\f", "", "\r", "").Replace
		if words := erlangWords(text); squeeze(strings.Join(words, "")) != squeeze(text) {
			t.Errorf("%q has the words %q", text, words)
		}
		_, _ = Load(Sources{Environ: []string{"RABBITMQ_SERVER_START_ARGS=" + text}})
	})
}
