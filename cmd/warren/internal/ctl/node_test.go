package ctl

import (
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestEveryListenerHasAPurpose(t *testing.T) {
	for _, protocol := range []string{"amqp", "amqp/ssl", "http", "https", "http/prometheus", "https/prometheus"} {
		if line := (listener{Protocol: protocol}).String(); strings.HasSuffix(line, "purpose: ") {
			t.Error(line)
		}
	}
}

// TestANodeAnswersToItsAlias, with or without the host, at a URL and at the socket.
func TestANodeAnswersToItsAlias(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"rabbit@localhost"}`, "GET /api/nodes": `[{"name":"rabbit@localhost","running":true}]`,
		"GET /api/nodes/warren@localhost": `{"name":"rabbit@localhost"}`, "GET /api/nodes/hare@localhost": `{"name":"hare@localhost"}`,
	})
	socket := f.socket()
	for name, want := range map[string]int{"warren@localhost": exitOK, "warren": exitOK, "hare": exitUnavailable, "other": exitUnavailable} {
		if _, said, code := f.run("rabbitmqctl", "-n", name, "ping"); code != want {
			t.Errorf("-n %s at the URL: exit code %d, %s", name, code, said)
		}
		var said strings.Builder
		code := Run(Invocation{
			Tool: "rabbitmqctl", Args: []string{"-n", name, "ping"}, Socket: socket, Stdout: &said, Stderr: &said, Getenv: func(string) string { return "" },
		})
		if code != want {
			t.Errorf("-n %s at the socket: exit code %d, %s", name, code, &said)
		}
	}
}

// socket serves the API on a control socket too, and returns its path.
func (f *fakeAPI) socket() string {
	socket := filepath.Join(f.t.TempDir(), "s")
	listener, err := new(net.ListenConfig).Listen(f.t.Context(), "unix", socket)
	if err != nil {
		f.t.Fatal(err)
	}
	local := &httptest.Server{Listener: listener, Config: &http.Server{Handler: f.server.Config.Handler, ReadHeaderTimeout: time.Minute}}
	local.Start()
	f.t.Cleanup(local.Close)
	return socket
}

// TestASharedNameIsNoNode: a command does not go to the first of several members that differ only in their host.
func TestASharedNameIsNoNode(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"hare@c"}`, "GET /api/users": "[]",
		"GET /api/nodes": `[{"name":"hare@c"},{"name":"rabbit@a","running":true},{"name":"rabbit@b","running":true},{"name":"n1@a","running":true},
			{"name":"n2@a","running":true},{"name":"n2","running":true}]`,
	})
	socket := f.socket()
	for name, want := range map[string]int{"rabbit": exitUnavailable, "rabbit@b": exitOK, "n1": exitOK, "n2": exitOK} {
		var said strings.Builder
		code := Run(Invocation{
			Tool: "rabbitmqctl", Args: []string{"-n", name, "list_users"}, Socket: socket, Stdout: &said, Stderr: &said, Getenv: func(string) string { return "" },
		})
		if code != want {
			t.Errorf("-n %s: exit code %d, %s", name, code, &said)
		}
	}
}
