package configure

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

func TestNamesWithEscapedDots(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.conf")
	if err := os.WriteFile(file, []byte(`loopback_users.ann\.lee = true
default_users.ann\.lee.password = x
default_policies.operator.a\.b.max_length = 1
node_tags.a\.b = c
listeners.tcp.a\.b = 127.0.0.1:1
auth_backends.1 = oauth2
auth_oauth2.resource_servers.mq\.test.oauth_provider_id = id.test
auth_oauth2.oauth_providers.id\.test.issuer = https://127.0.0.1:1
management.oauth_enabled = true
management.oauth_resource_servers.mq\.test.oauth_client_id = page
`), 0o600); err != nil {
		t.Fatal(err)
	}
	v, err := settings.Load(settings.Sources{Files: []string{file}})
	if err != nil {
		t.Fatal(err)
	}
	c, err := Broker(v, func(err error) { t.Error(err) })
	if err != nil || len(v.Warnings) > 0 {
		t.Fatal(err, v.Warnings)
	}
	if !slices.Contains(c.LoopbackOnly, "ann.lee") || c.Newcomers[0].Name != "ann.lee" || c.VHostPolicies[0].Name != "a.b" ||
		c.NodeTags["a.b"] != "c" || c.Listeners[0].Address != "127.0.0.1:1" {
		t.Errorf("%+v", c)
	}
	if server, _ := pageServer(v, "mq.test", resourceServers(v)["mq.test"]); server["oauth_client_id"] != "page" {
		t.Errorf("the page is told %v", server)
	}
}
