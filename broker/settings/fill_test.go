package settings

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

// TestVariablesInFiles are filled in as RabbitMQ does it: keys first, then the environment, also inside longer values.
func TestVariablesInFiles(t *testing.T) {
	dir := write(t, map[string]string{
		"c.conf": `default_user = $(SEED_USERNAME)
anonymous_login_pass = $(default_pass)
default_pass = $(< secrets/pass)
cluster_name = $( ZONE)-$(SEED_USERNAME)/$(default_vhost)
default_vhost = v$(NUMBER)
zone = $(open
log.dir = $(NOWHERE)
include more/*.conf # and what is in them
heartbeat = $(heartbeat.seconds)
heartbeat.seconds = 7
`,
		"secrets/pass": "a$(b)c\n", "more/a.conf": "log.dir = /logs\n", "more/b.conf": "data_dir = $(log.dir)/data\n",
	})
	file := filepath.Join(dir, "c.conf")
	environ := []string{"SEED_USERNAME=a)p$(p", "ZONE=eu", "NUMBER=1"}
	v := load(t, Sources{Files: []string{file}, Environ: environ})
	for key, want := range map[string]string{
		"default_user": "a)p$(p", "default_pass": "a$(b)c", "cluster_name": "eu-a)p$(p/v1", "default_vhost": "v1", "zone": "$(open",
		"log.dir": "/logs", "data_dir": "/logs/data", "heartbeat": "7", "anonymous_login_pass": "a$(b)c",
	} {
		if got := v.Text(key); got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
	if _, err := Load(Sources{Files: []string{file}, Environ: environ[1:]}); err == nil || !strings.HasPrefix(err.Error(), file+":1: default_user: ") || !strings.Contains(err.Error(), "no variable SEED_USERNAME") {
		t.Errorf("without the variable: %v", err)
	}
	v = load(t, Sources{Files: []string{file}, Environ: environ[1:], Partial: true})
	if v.Said("default_user") || v.Text("data_dir") != "/logs/data" {
		t.Errorf("for who looks for the broker: %q, %q", v.Text("default_user"), v.Text("data_dir"))
	}
}

func TestWhatCannotBeFilledInSaysWhere(t *testing.T) {
	many := "a0 = xxxxxxxxxxxxxxxx\n"
	for _, n := range []string{"1", "2", "3", "4", "5", "6", "7", "8", "9"} {
		many += "a" + n + " = " + strings.Repeat("$(a"+string(n[0]-1)+")", 16) + "\n"
	}
	for text, want := range map[string]string{
		"default_user = x$(NOBODY)y":              ":1: default_user: has $(NOBODY)",
		"default_user = $()":                      ":1: default_user: ",
		"default_user = $(E)\nE =":                ":1: default_user: is empty",
		"default_user = $(a)\na = $(b)\nb = $(a)": "refers to itself",
		"default_pass = $(<nothing)":              ":1: default_pass: open ",
		"heartbeat = $(E)\nE = soon":              `:1: heartbeat: "soon" is no whole number`,
		"# \nload_definitions = $(WHERE)/d.json":  ":2: load_definitions: ",
		many:                                      "too long",
		"include c.conf":                          "does one include itself?",
	} {
		dir := write(t, map[string]string{"c.conf": text})
		_, err := Load(Sources{Files: []string{filepath.Join(dir, "c.conf")}})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "c.conf:") {
			t.Errorf("%.40q: %v", text, err)
		}
	}
}

// TestVariablesAndFlagsThatNobodyFilledIn: a shell or a scheduler should have. What only looks like one is a password.
func TestVariablesAndFlagsThatNobodyFilledIn(t *testing.T) {
	v := load(t, Sources{
		Environ: []string{"RABBITMQ_DEFAULT_USER=$(SEED)", "SEED=app", "RABBITMQ_DEFAULT_PASS=x$(SEED)"}, Flags: map[string]string{"cluster_name": "$(SEED)"},
	})
	if v.Text("default_user") != "app" || v.Text("default_pass") != "x$(SEED)" || v.Text("cluster_name") != "app" {
		t.Errorf("%q, %q, %q", v.Text("default_user"), v.Text("default_pass"), v.Text("cluster_name"))
	}
	var wrong *ParseError
	if _, err := Load(Sources{Environ: []string{"RABBITMQ_DEFAULT_PASS=$(SEED)"}}); !errors.As(err, &wrong) || wrong.Where != "RABBITMQ_DEFAULT_PASS" {
		t.Error(err)
	}
	if _, err := Load(Sources{Flags: map[string]string{"default_user": "$(SEED)"}}); !errors.As(err, &wrong) || wrong.Where != "--default-user" {
		t.Error(err)
	}
}

// TestAVariableSetsOneSetting, also where it looks like the NAME_FILE form of a secret.
func TestAVariableSetsOneSetting(t *testing.T) {
	file := filepath.Join(write(t, map[string]string{"secret": "text\n"}), "secret")
	for _, s := range List {
		for _, name := range s.Variables() {
			if !strings.HasSuffix(name, "_FILE") || s.FlagOnly {
				continue
			}
			v := load(t, Sources{Environ: []string{name + "=" + file}})
			for _, other := range List {
				if other.Secret && v.Said(other.Name) {
					t.Errorf("%s sets %s too", name, other.Name)
				}
			}
		}
	}
}
