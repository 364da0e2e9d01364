package main

import (
	"os"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// TestExamplesOfTheManual can be taken as they are: each block of docs/logins.md is a configuration without a warning.
func TestExamplesOfTheManual(t *testing.T) {
	s := newSigner(t)
	s.server()
	manual, err := os.ReadFile("../../docs/logins.md")
	s.must(err)
	paths := strings.NewReplacer(
		"/path/to/ca_certificate.pem", s.file("ca.pem"), "/path/to/server_certificate.pem", s.file("server.pem"), "/path/to/server_key.pem", s.file("server.key"),
	)
	blocks := strings.Split(string(manual), "```")
	for i := 1; i < len(blocks); i += 2 {
		lines, isFile := strings.CutPrefix(blocks[i], "ini\n")
		if !isFile {
			continue
		}
		lines = paths.Replace(lines)
		if strings.Contains(lines, "= ldap") && !strings.Contains(lines, "auth_ldap.servers") {
			lines += "auth_ldap.servers.1 = x\n"
		}
		v, err := settings.Load(settings.Sources{Files: []string{write(t, t.TempDir(), "rabbitmq.conf", lines)}})
		if err != nil {
			t.Errorf("%v, in\n%s", err, lines)
			continue
		}
		if _, err := configure.Broker(v, nil); err != nil || len(v.Warnings) > 0 {
			t.Errorf("%v, %q, in\n%s", err, v.Warnings, lines)
		}
	}
}
