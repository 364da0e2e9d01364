package discovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
)

// planOf reads lines of a rabbitmq.conf, in which "." stands for "cluster_formation." at the beginning.
func planOf(t *testing.T, lines string, environ ...string) *Plan {
	t.Helper()
	file := filepath.Join(t.TempDir(), "c.conf")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll("\n"+lines, "\n.", "\ncluster_formation.")), 0o600); err != nil {
		t.Fatal(err)
	}
	v, err := settings.Load(settings.Sources{Files: []string{file}, Environ: environ})
	if err != nil || len(v.Warnings)+len(v.Idle) > 0 {
		t.Fatal(v, err)
	}
	return Read(v)
}

const (
	three = ".classic_config.nodes.1 = rabbit@c\n.classic_config.nodes.2 = rabbit@a\n.classic_config.nodes.3 = rabbit@b\n"
	dns   = ".peer_discovery_backend = dns\n.dns.hostname = mq.test\n"
	pods  = ".peer_discovery_backend = rabbit_peer_discovery_k8s\n"
)

func TestPlans(t *testing.T) {
	host, _ := os.Hostname()
	for _, c := range []struct{ lines, name, want string }{
		{three, "rabbit@b", "rabbit@b [rabbit@a rabbit@c] rabbit@a 3"},
		{three, "rabbit@d", "rabbit@d [rabbit@a rabbit@b rabbit@c] rabbit@a 4"},
		{three + ".classic_config.nodes.4 = rabbit@a\n.target_cluster_size_hint = 5", "rabbit@a", "rabbit@a [rabbit@b rabbit@c] rabbit@a 3"},
		{three + ".target_cluster_size_hint = 1", "rabbit@a", "rabbit@a [rabbit@b rabbit@c] rabbit@a 1"},
		{".classic_config.nodes.1 = rabbit@a", "rabbit@a", "rabbit@a [] rabbit@a 1"},
		{".classic_config.nodes.1 = a@b\n.classic_config.nodes.2 = rabbit@" + host + ".test", "", "rabbit@" + host + ".test [a@b] a@b 2"},
		{".classic_config.nodes.1 = one@localhost\n.classic_config.nodes.2 = two@localhost", "two", "two@localhost [one@localhost] one@localhost 2"},
		{dns, "", "rabbit@" + host + " []  3"},
		{pods, "r@mq-1-1.n-1.ns", "r@mq-1-1.n-1.ns [r@mq-1-0.n-1.ns r@mq-1-2.n-1.ns] r@mq-1-0.n-1.ns 3"},
		{pods + ".k8s.ordinal_start = 1\n.target_cluster_size_hint = 1", "r@mq-1", "r@mq-1 [r@mq-2 r@mq-3] r@mq-1 1"},
		{pods + ".k8s.seed_node = r@mq-2", "r@mq-0", "r@mq-0 [r@mq-1 r@mq-2] r@mq-2 3"},
	} {
		p := planOf(t, c.lines, "RABBITMQ_NODENAME="+c.name)
		if got := fmt.Sprintf("%s %v %s %d", p.Self, p.Peers, p.Seed, p.Size); got != c.want || p.Obstacle != nil {
			t.Errorf("%s on %s: %s, %v", c.lines, c.name, got, p.Obstacle)
		}
	}
	if p := planOf(t, ".peer_discovery_backend = classic_config"); p != nil {
		t.Errorf("without nodes: %+v", p)
	}
	for lines, says := range map[string]string{
		".peer_discovery_backend = consul": "consul is not supported", ".peer_discovery_backend = dns": "dns.hostname", pods + "node_name = r@10.0.0.1": "ordinal",
		three + "etcd_endpoints = http://e:2379": "etcd_endpoints", three + "cluster_listen = :1": "etcd_embed", three + "cluster_insecure = true": "insecure",
		three + "distribution.listener.port_range.min = 65500": "RABBITMQ_DIST_PORT",
		three + ".classic_config.nodes.4 =":                    "is no node", ".classic_config.nodes.1 = r@a, r@b": "is no node",
	} {
		if p := planOf(t, lines); p.Obstacle == nil || !strings.Contains(p.Obstacle.Error(), says) {
			t.Errorf("%s: %v", lines, p.Obstacle)
		}
	}
}

func TestAddressesThatNobodySays(t *testing.T) {
	for _, c := range []struct{ lines, environ, want string }{
		{"", "RABBITMQ_NODENAME=rabbit@b", "0.0.0.0:25672 b:25672 0.0.0.0:25772 b:25772 0.0.0.0:25872 b:25872"},
		{"", "RABBITMQ_NODENAME=r@localhost RABBITMQ_NODE_PORT=5673", "127.0.0.1:25673 localhost:25673 127.0.0.1:25773 localhost:25773 127.0.0.1:25873 localhost:25873"},
		{"", "RABBITMQ_NODENAME=r@::1 RABBITMQ_DIST_PORT=1000", "[::1]:1000 [::1]:1000 [::1]:1100 [::1]:1100 [::1]:1200 [::1]:1200"},
		{"distribution.listener.interface = 10.0.0.1\netcd_listen = :2379", "RABBITMQ_NODENAME=r@b", "10.0.0.1:25672 b:25672 10.0.0.1:2379 b:2379 10.0.0.1:25872 b:25872"},
		{"cluster_listen = 10.0.0.1:1\netcd_embed = true", "RABBITMQ_NODENAME=r@b", ""},
	} {
		d := planOf(t, three+c.lines, strings.Fields(c.environ)...).Defaults
		got := fmt.Sprintln(d["cluster_listen"], d["cluster_address"], d["etcd_listen"], d["etcd_address"], d["etcd_peer_listen"], d["etcd_peer_address"])
		if strings.TrimSpace(got) != c.want {
			t.Errorf("%s %s: %s", c.lines, c.environ, got)
		}
	}
}

// TestWhoBeginsACluster: the seed, and only if it is sure that there is none.
func TestWhoBeginsACluster(t *testing.T) {
	waits := func(node, seed string) answer {
		return answer{waiting: &authority.Waiting{Node: node, Process: "other", Seed: seed}}
	}
	b, c, member := waits("b", "a"), waits("c", "a"), answer{address: "member"}
	away, refusing := answer{err: &net.OpError{Op: "dial", Err: errors.New("refused")}}, answer{err: errors.New("another cookie")}
	for what, one := range map[string]struct {
		plan    Plan
		answers []answer
		want    string
	}{
		"all wait":                    {Plan{Self: "a", Seed: "a", Size: 3}, []answer{b, c}, "begin"},
		"it is not the seed":          {Plan{Self: "b", Seed: "a", Size: 1}, []answer{away, c}, "wait"},
		"one is away":                 {Plan{Self: "a", Seed: "a", Size: 3}, []answer{b, away}, "wait"},
		"one is not needed":           {Plan{Self: "a", Seed: "a", Size: 2}, []answer{b, away}, "begin"},
		"one is there, and refuses":   {Plan{Self: "a", Seed: "a", Size: 1}, []answer{b, refusing}, "wait"},
		"the seed has lost its data":  {Plan{Self: "a", Seed: "a", Size: 1}, []answer{away, member}, "join"},
		"one has another list":        {Plan{Self: "a", Seed: "a", Size: 2}, []answer{b, waits("c", "0")}, "wait"},
		"one answers twice":           {Plan{Self: "a", Seed: "a", Size: 3}, []answer{b, b}, "wait"},
		"two have one name":           {Plan{Self: "a", Hostname: "h", Size: 3}, []answer{b, c, waits("a", "a")}, "wait"},
		"an address does not answer":  {Plan{Self: "a", Hostname: "h", Size: 3}, []answer{b, c, away}, "wait"},
		"the DNS knows only some yet": {Plan{Self: "a", Hostname: "h", Size: 3}, []answer{b}, "wait"},
	} {
		v := one.plan.decide(authority.Waiting{Node: one.plan.Self, Process: "this", Seed: one.plan.seed(one.answers)}, one.answers)
		if v.Begin != (one.want == "begin") || (v.Wait != "") != (one.want == "wait") || (v.Join != nil) != (one.want == "join") {
			t.Errorf("%s: %+v", what, v)
		}
	}
}

// TestAStaleAddressInTheDNSIsNamedAsTheObstacle, although enough nodes wait.
func TestAStaleAddressInTheDNSIsNamedAsTheObstacle(t *testing.T) {
	plan, away := Plan{Self: "a", Hostname: "mq", Size: 1}, answer{err: &net.OpError{Op: "dial", Err: errors.New("refused")}}
	if v := plan.decide(authority.Waiting{Node: "a", Seed: "a"}, []answer{away}); !strings.Contains(v.Wait, "every address of mq has to answer") {
		t.Errorf("%+v", v)
	}
}

// TestNodesInTheDNS agree on one seed, once all are in it.
func TestNodesInTheDNS(t *testing.T) {
	var records []netip.Addr
	var searches []*Search
	port := "0"
	for i, name := range []string{"r@c", "r@a", "r@b"} {
		ip := netip.AddrFrom4([4]byte{127, 0, 0, byte(21 + i)})
		s, err := Open(planOf(t, dns, "RABBITMQ_NODENAME="+name), Options{
			Cookie: "QJXKZVRMTBWPLHGDYNSA", Listen: net.JoinHostPort(ip.String(), port), Logger: zerolog.Nop(),
			Resolve: func(context.Context, string, string) ([]netip.Addr, error) {
				return append([]netip.Addr{netip.IPv6Loopback()}, records...), nil
			},
		})
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			t.Skip("this system has one loopback address")
		} else if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		s.Address = s.listener.Addr().String()
		_, port, _ = net.SplitHostPort(s.Address)
		records, searches = append(records, ip), append(searches, s)
		if v := s.Ask(t.Context()); v.Wait == "" {
			t.Fatalf("%s, as it starts: %+v", name, v)
		}
	}
	var last Verdict
	for range 10 { // on a busy machine an answer may come too late for its round
		for _, s := range []*Search{searches[0], searches[2], searches[1]} {
			if last = s.Ask(t.Context()); last.Begin && s.plan.Self != "r@a" {
				t.Fatalf("%s begins the cluster", s.plan.Self)
			}
		}
		if last.Begin {
			return
		}
	}
	t.Errorf("the seed says %+v", last)
}

// TestANodeSaysWhatWouldEndItsWait where waiting alone never does.
func TestANodeSaysWhatWouldEndItsWait(t *testing.T) {
	says := func(p *Plan, answers ...answer) string {
		return p.decide(authority.Waiting{Node: p.Self, Process: "this", Seed: p.Seed}, answers).Wait
	}
	if said := says(planOf(t, three, "RABBITMQ_NODENAME=rabbit@a.test")); !strings.Contains(said, "rabbit@a.test is not in the list") {
		t.Errorf("a node with another name than the list has: %s", said)
	}
	listed := planOf(t, three, "RABBITMQ_NODENAME=rabbit@a")
	if said := says(listed); strings.Contains(said, "not in the list") {
		t.Errorf("a node that is listed: %s", said)
	}

	peer := httptest.NewUnstartedServer(nil) // like a node whose broker does not run, it speaks TLS and admits no node
	peer.Config.ErrorLog = log.New(io.Discard, "", 0)
	peer.StartTLS()
	defer peer.Close()
	address := peer.Listener.Addr().String()
	_, err := authority.Cookie("QJXKZVRMTBWPLHGDYNSA").Meet(t.Context(), address)
	if said := says(listed, answer{address: address, err: err}); !strings.Contains(said, address+" admits no node") {
		t.Errorf("a peer that waits for its own cluster: %s", said)
	}
}

// TestASinglePodBeginsAlone: the names of the other pods lead nowhere. They are malformed here, so that no DNS is asked.
func TestASinglePodBeginsAlone(t *testing.T) {
	for size, begins := range map[string]bool{"1": true, "3": false} {
		plan := planOf(t, pods+".target_cluster_size_hint = "+size, "RABBITMQ_NODENAME=rabbit@mq-0..test")
		s, err := Open(plan, Options{Cookie: "QJXKZVRMTBWPLHGDYNSA", Listen: "127.0.0.1:0", Address: "mq-0..test:25672", Logger: zerolog.Nop()})
		if err != nil {
			t.Fatal(err)
		}
		if v := s.Ask(t.Context()); v.Begin != begins {
			t.Errorf("one of %s: %+v", size, v)
		}
		s.Close()
	}
}
