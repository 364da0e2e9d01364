package main

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// greeting returns the summary that is printed when a broker is started on a terminal.
func (s *server) greeting() string {
	var text strings.Builder
	line := func(what, value string) { fmt.Fprintf(&text, "  %-9s %s\n", what, value) }
	fmt.Fprintf(&text, "\n%s is running.\n\n", strings.Replace(version(), "warren", "Warren", 1))
	for _, l := range s.broker.Listeners() {
		address := reachable(l.Addr)
		switch l.Protocol {
		case "amqp":
			line("clients", "amqp://"+address)
		case "amqp/ssl":
			line("clients", "amqps://"+address)
		case "http", "https":
			line("web page", l.Protocol+"://"+address+configure.PathPrefix(s.values)+"/")
		case "http/prometheus", "https/prometheus":
			line("metrics", strings.TrimSuffix(l.Protocol, "/prometheus")+"://"+address+"/metrics")
		}
	}
	line("user", s.firstUser())
	line("data", s.dataDir())
	line("to stop", "Ctrl+C")
	return text.String() + "\n"
}

// reachable returns an address as a user on this machine would type it.
func reachable(listener net.Addr) string {
	host, port, err := net.SplitHostPort(listener.String())
	if ip := net.ParseIP(host); err == nil && (ip.IsUnspecified() || ip.IsLoopback()) {
		return "localhost:" + port
	}
	return listener.String()
}

// firstUser describes who can log in to a new broker. A configured password is not shown.
func (s *server) firstUser() string {
	name := s.values.Text("default_user")
	switch {
	case s.values.Text("load_definitions") != "" || s.values.Text("definitions.local.path") != "":
		return "as the definitions say"
	case s.values.Said("default_pass"):
		return name + ", with the password of default_pass at the first start"
	}
	return fmt.Sprintf("%s, with the password %s unless somebody has changed it", name, s.values.Text("default_pass"))
}

// dataDir describes where the data is stored.
func (s *server) dataDir() string {
	if s.values.Boolean("ephemeral") {
		return "in memory only: gone when the broker stops"
	}
	dir := s.values.Text("data_dir")
	if whole, err := filepath.Abs(dir); err == nil {
		return whole
	}
	return dir
}
