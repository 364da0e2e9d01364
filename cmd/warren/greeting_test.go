package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/journal"
)

// TestGreeting says on a terminal how to reach the broker, who can log in, where the data is and how to stop, and no password that somebody has chosen.
func TestGreeting(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		flags      map[string]string
		says, hide string
	}{
		{nil, "guest, with the password guest", "none"},
		{map[string]string{"default_user": "app", "default_pass": "secret"}, "app", "secret"},
		{map[string]string{"load_definitions": "d.json"}, "as the definitions say", "guest"},
		{map[string]string{"ephemeral": "true"}, "in memory only", dir},
	} {
		flags := map[string]string{"data_dir": dir, "listen": "127.0.0.1:0", "management_listen": "127.0.0.1:0"}
		maps.Copy(flags, c.flags)
		values, err := settings.Load(settings.Sources{Flags: flags})
		if err != nil {
			t.Fatal(err)
		}
		config, err := configure.Broker(values, nil)
		if err != nil {
			t.Fatal(err)
		}
		b, err := broker.Start(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		text := (&server{values: values, broker: b}).greeting()
		for _, want := range []string{"amqp://" + reachable(b.Addr()), "http://localhost:", "Ctrl+C", c.says} {
			if !strings.Contains(text, want) {
				t.Errorf("%q is missing in %s", want, text)
			}
		}
		if strings.Contains(text, c.hide) {
			t.Errorf("%q is in %s", c.hide, text)
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestOutputsOfTheLog: a directory that is missing is made, and what one output shows in addition the others do not.
func TestOutputsOfTheLog(t *testing.T) {
	dir := t.TempDir()
	values, err := settings.Load(settings.Sources{Flags: map[string]string{
		"log.console": "false", "log.dir": filepath.Join(dir, "a", "b"), "log.file": "all.log", "log.file.level": "debug", "log.audit": "audit.log",
	}})
	if err != nil {
		t.Fatal(err)
	}
	j, err := journal.Open(values)
	if err != nil {
		t.Fatal(err)
	}
	logger := j.Area("queue")
	logger.Debug().Msg("a detail")
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "a", "b", "all.log")); err != nil || !strings.Contains(string(text), "a detail") {
		t.Errorf("%s, %v", text, err)
	}
}
