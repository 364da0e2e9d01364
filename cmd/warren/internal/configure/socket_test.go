package configure

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

// TestOtherFilesSayWhereTheSocketIs: rabbitmqctl finds a broker that warren.conf places, and warren ctl one that rabbitmq.conf does.
func TestOtherFilesSayWhereTheSocketIs(t *testing.T) {
	var sources []settings.Sources
	for _, text := range []string{"data_dir = /srv/a", "heartbeat = 5", "heartbeat = x", "control_socket = /run/b"} {
		file := filepath.Join(t.TempDir(), "conf")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		sources = append(sources, settings.Sources{Files: []string{file}})
	}
	if got, want := socketsOf(sources...), []string{"/srv/a/control.sock", "/run/b"}; !slices.Equal(got, want) {
		t.Errorf("%q, not %q", got, want)
	}
}

// TestTheServiceComesBeforeABrokerOfAnotherFile: with both on one machine, commands must not change which one they reach.
func TestTheServiceComesBeforeABrokerOfAnotherFile(t *testing.T) {
	t.Setenv("WARREN_CONFIG", "none")
	t.Setenv("WARREN_DATA_DIR", "/srv/a")
	list := InstalledSockets()
	if service := slices.Index(list, "/var/lib/warren/control.sock"); service < 0 || slices.Index(list, "/srv/a/control.sock") < service {
		t.Errorf("the order is %q", list)
	}
}
