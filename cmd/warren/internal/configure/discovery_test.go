package configure

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

// TestANodeIsNotAloneInSilence where RabbitMQ would have formed a cluster.
func TestANodeIsNotAloneInSilence(t *testing.T) {
	const (
		backend = "cluster_formation.peer_discovery_backend = "
		self    = "cluster_formation.classic_config.nodes.1 = rabbit@one\n"
		other   = "cluster_formation.classic_config.nodes.2 = rabbit@two\n"
	)
	for lines, want := range map[string]struct{ warning, refusal string }{
		self + other: {refusal: "c.conf:2: this node is to be in a cluster with rabbit@two"},
		backend + "rabbit_peer_discovery_classic_config\n" + other + self: {refusal: "c.conf:2: this node is to be in a cluster with rabbit@two"},
		other:                               {warning: "c.conf:1: this node is alone"},
		self + other + backend + "k8s\n":    {warning: "c.conf:3: this node is alone"},
		backend + "classic_config\n" + self: {},
		self + other + "cluster_listen = 127.0.0.1:0\n": {},
		"cluster_formation.node_type = disc\n":          {},
	} {
		file := filepath.Join(t.TempDir(), "c.conf")
		if err := os.WriteFile(file, []byte(lines+"node_name = rabbit@one\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		v, err := settings.Load(settings.Sources{Files: []string{file}})
		if err != nil {
			t.Fatal(err)
		}
		warning, err := Discovery(v)
		if (warning == "") != (want.warning == "") || !strings.Contains(warning, want.warning) ||
			(err == nil) != (want.refusal == "") || err != nil && !strings.Contains(err.Error(), want.refusal) {
			t.Errorf("%s: warning %q, error %v", lines, warning, err)
		}
	}
}
