package datatools

import (
	"net"
	"net/http"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// service answers on the socket of an installed broker. The test goes on in an empty directory.
func service(t *testing.T, answer http.HandlerFunc) {
	t.Chdir(t.TempDir())
	t.Setenv("WARREN_CONFIG", "none")
	l, err := net.Listen("unix", "service.sock")
	if err != nil {
		t.Fatal(err)
	}
	node := &http.Server{Handler: answer}
	go func() { _ = node.Serve(l) }() // until it is closed
	installedSockets = func() []string { return []string{"absent.sock", "service.sock"} }
	t.Cleanup(func() {
		installedSockets = configure.InstalledSockets
		node.Close()
	})
}

// TestTheToolsFindAnInstalledBroker, as warren ctl does, unless they are told a directory or the default one is there.
func TestTheToolsFindAnInstalledBroker(t *testing.T) {
	service(t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusConflict)
		_, _ = w.Write([]byte(`{"reason": "the service was asked for ` + path.Base(r.URL.Path) + `"}`))
	})
	if err := os.WriteFile("export", []byte(`{"vhost":"/","queue":"q","body":"YQ=="}`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	check := func(asked bool, flags ...string) {
		t.Helper()
		for route, err := range map[string]error{
			"nodes":  Backup(append(flags, "file")),
			"backup": Store(append(append([]string{"backup"}, flags...), "copy")),
			"import": Store(append(append([]string{"import"}, flags...), "export")),
		} {
			if err == nil || strings.Contains(err.Error(), "the service was asked for "+route) != asked {
				t.Errorf("%s with %q: %v", route, flags, err)
			}
		}
	}
	check(true)
	check(false, "--data-dir", "other")
	if err := os.Mkdir("warren-data", 0o700); err != nil {
		t.Fatal(err)
	}
	check(false)
}

// TestACopyThatOnlyTheBrokerSeesIsNoBackup: systemd removes a service's private /tmp when it stops.
func TestACopyThatOnlyTheBrokerSeesIsNoBackup(t *testing.T) {
	service(t, func(w http.ResponseWriter, r *http.Request) {
		if to := r.PostFormValue("to"); path.Base(to) == "shared" && os.Mkdir(to, 0o700) != nil {
			t.Errorf("%s cannot be made", to)
		}
		w.WriteHeader(http.StatusNoContent)
	})
	if err := os.Mkdir("older", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Store([]string{"backup", "shared"}); err != nil {
		t.Error(err)
	}
	for _, to := range []string{"private", "older"} {
		if err := Store([]string{"backup", to}); err == nil || !strings.Contains(err.Error(), "the copy is not here") {
			t.Errorf("%s: %v", to, err)
		}
	}
}
