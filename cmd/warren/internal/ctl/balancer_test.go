package ctl

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestABalancerIsGivenEachListenersOwnAddress, and none that only the node's machine can reach.
func TestABalancerIsGivenEachListenersOwnAddress(t *testing.T) {
	ports := map[string]int{"amqp": 5672, "amqp/ssl": 5671, "http": 15672, "http/prometheus": 15692}
	for _, c := range []struct{ node, listeners, want string }{
		{"10.0.0.1:25672", "amqp=:: http=:: http/prometheus=127.0.0.1", "10.0.0.1:5672 10.0.0.1:15672"},
		{"n1.example:25672", "amqp=0.0.0.0 http=127.0.0.1", "n1.example:5672"},
		{"10.0.0.1:25672", "amqp=10.1.0.1 amqp=::1 http=10.2.0.1", "10.1.0.1:5672 10.2.0.1:15672"},
		{"10.0.0.1:25672", "amqp=127.0.0.1 amqp/ssl=::", "10.0.0.1:5671"},
		{"", "amqp=:: http=10.2.0.1", "10.2.0.1:5672 10.2.0.1:15672"},
		{"", "amqp=:: http=127.0.0.1", "127.0.0.1:5672 127.0.0.1:15672"},
		{"localhost:25672", "amqp=:: http=127.0.0.1", "localhost:5672 127.0.0.1:15672"},
		{"10.0.0.1:25672", "amqp=127.0.0.1 http=::1", "127.0.0.1:5672 [::1]:15672"},
	} {
		listeners := each(strings.Fields(c.listeners), func(one string) string {
			protocol, ip, _ := strings.Cut(one, "=")
			return fmt.Sprintf(`{"node":"n","protocol":%q,"ip_address":%q,"port":%d}`, protocol, ip, ports[protocol])
		})
		f := newFake(t, map[string]string{
			"GET /api/overview": `{"listeners":[` + strings.Join(listeners, ",") + `,{"node":"other","protocol":"amqp","ip_address":"10.9.9.9","port":1}]}`,
			"GET /api/nodes":    fmt.Sprintf(`[{"name":"n","running":true,"cluster_address":%q}]`, c.node),
		})
		config, stderr, _ := f.run(ownTool, "lb_config", "haproxy")
		servers := each(regexp.MustCompile(` server n (\S+)`).FindAllStringSubmatch(config, -1), func(m []string) string { return m[1] })
		if got := strings.Join(servers, " "); got != c.want {
			t.Errorf("%s on %s: %s, want %s. %s", c.listeners, c.node, got, c.want, stderr)
		}
	}
}
