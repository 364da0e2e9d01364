package main

import (
	"os"
	"path/filepath"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// nameless logs in with the mechanism ANONYMOUS.
type nameless struct{}

func (nameless) Mechanism() string { return "ANONYMOUS" }
func (nameless) Response() string  { return "" }

func TestAnonymousCanBeSwitchedOff(t *testing.T) {
	for line, open := range map[string]bool{"": true, "anonymous_login_user = none": false, `anonymous_login_pass = ""`: false} {
		dir := t.TempDir()
		file := filepath.Join(dir, "warren.conf")
		if err := os.WriteFile(file, []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		p := run(t, dir, "--config", file)
		conn, err := amqp.DialConfig("amqp://"+p.addr, amqp.Config{SASL: []amqp.Authentication{nameless{}}})
		if err == nil {
			conn.Close()
		}
		if (err == nil) != open {
			t.Errorf("with %q a login gives %v", line, err)
		}
		p.stop()
	}
}
