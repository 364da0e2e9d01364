package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// listed is nodes that have one rabbitmq.conf, which lists them, and nothing of Warren's.
type listed struct {
	trio
	port string // for nodes, the same on each address
}

func listNodes(t *testing.T, nodes int) *listed {
	l := &listed{t: t, dir: t.TempDir(), nodes: make([]*process, nodes), ports: freePorts(t, nodes+1)}
	_, l.port, _ = net.SplitHostPort(l.ports[nodes])
	probe, err := net.Listen("tcp", "127.0.0.11:0")
	if err != nil {
		t.Skip("this system has one loopback address")
	}
	probe.Close()
	conf := "cluster_formation.peer_discovery_backend = classic_config\ncluster_formation.discovery_retry_interval = 200\n"
	for i := range nodes {
		conf += fmt.Sprintf("cluster_formation.classic_config.nodes.%d = %s\n", i+1, l.name(i))
	}
	if err := os.WriteFile(filepath.Join(l.dir, "rabbitmq.conf"), []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *listed) name(i int) string { return fmt.Sprint("rabbit@127.0.0.", 11+i) }
func (l *listed) data(i int) string { return filepath.Join(l.dir, fmt.Sprint("n", i+1)) }

// begin starts a node and does not wait for it.
func (l *listed) begin(i int, cookie string, args ...string) *process {
	command := []string{binary, "--listen", l.ports[i], "--management-listen", "", "--metrics-listen", "", "--cluster-lease", "3s"}
	l.nodes[i] = launchCommand(l.t, l.dir, append(command, args...), "RABBITMQ_CONFIG_FILE=rabbitmq.conf", "RABBITMQ_NODENAME="+l.name(i),
		"RABBITMQ_MNESIA_DIR="+l.data(i), "RABBITMQ_DIST_PORT="+l.port, "RABBITMQ_ERLANG_COOKIE="+cookie)
	l.nodes[i].addr = l.ports[i]
	return l.nodes[i]
}

// waits demands that a node says why it waits, and serves no client.
func (l *listed) waits(i int, says string) {
	l.t.Helper()
	eventually(l.t, "the node says "+says, func() bool { return strings.Contains(l.nodes[i].stdout.String(), says) })
	if conn, err := net.Dial("tcp", l.ports[i]); err == nil {
		conn.Close()
		l.t.Fatalf("n%d serves: %s", i+1, l.nodes[i].stdout.String())
	}
}

// TestAClusterByPeerDiscovery forms when its last node starts, outlives a crash of all, and takes back its seed without its data.
func TestAClusterByPeerDiscovery(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	l := listNodes(t, 3)
	l.begin(2, runbookCookie)
	l.begin(0, runbookCookie)
	l.waits(0, "and 2 do")
	l.begin(1, runbookCookie)
	l.healthy(2, 3)
	l.keep(2, "q")

	for _, p := range l.nodes {
		p.kill()
	}
	if err := os.RemoveAll(l.data(0)); err != nil {
		t.Fatal(err)
	}
	l.begin(0, runbookCookie)
	l.waits(0, "and 1 does")
	l.begin(1, runbookCookie)
	l.begin(2, runbookCookie)
	if l.nodes[0].ends(); !strings.Contains(l.nodes[0].stderr.String(), "forget_cluster_node "+l.name(0)) {
		t.Fatalf("the seed without its data says %s", l.nodes[0].stderr.String())
	}
	within(t, clusterPatience, "the seed is forgotten", func() bool {
		_, code := l.ctl(1, "forget_cluster_node", l.name(0))
		return code == 0
	})
	l.begin(0, runbookCookie).ready()
	l.has(0, "q")
}

// TestANodeThatWaitsForItsPeers joins nobody with another cookie, takes orders, and begins the cluster when the operator says so.
func TestANodeThatWaitsForItsPeers(t *testing.T) {
	l := listNodes(t, 2)
	l.begin(0, runbookCookie)
	l.begin(1, "X"+runbookCookie)
	l.waits(0, "another cookie")
	l.waits(1, "another cookie")
	l.must(1, "ping")
	l.expect(1, "check_running", 69, "not running")
	l.must(1, "stop_app", "reset", "stop")
	if code := l.nodes[1].ends(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	command(t, "cluster", "init", "--config", filepath.Join(l.dir, "rabbitmq.conf"), "--node-name", l.name(0), "--data-dir", l.data(0))
	l.nodes[0].ready()
	l.keep(0, "q")
}

// TestPeerDiscoveryThatCannotBe refuses a new node that would be alone, and leaves one with messages as it was.
func TestPeerDiscoveryThatCannotBe(t *testing.T) {
	l := listNodes(t, 2)
	refused := func(cookie, says string) {
		t.Helper()
		if p := l.begin(0, cookie); p.ends() != 1 || !strings.Contains(p.stderr.String(), says) {
			t.Errorf("with the cookie %q: %s", cookie, p.stderr.String())
		}
	}
	refused("", "rabbitmq.conf:3: this node is to be in a cluster, and cannot: it has no cookie")
	refused("SWQOKODSQALRPCLNMEQG", "can be guessed")
	if err := os.MkdirAll(filepath.Join(l.data(0), "rabbit@host", "msg_stores"), 0o700); err != nil {
		t.Fatal(err)
	}
	refused(runbookCookie, "the data of RabbitMQ")
	if err := os.RemoveAll(l.data(0)); err != nil {
		t.Fatal(err)
	}

	for _, do := range []func(int, string){l.keep, l.has} { // with data too: a reset would not help
		l.begin(0, "", "--cluster-formation-peer-discovery-backend", "consul").ready()
		do(0, "q")
		l.nodes[0].stop()
		if said := l.nodes[0].stdout.String(); !strings.Contains(said, "alone in spite of peer discovery: the back end consul") {
			t.Errorf("with consul: %s", said)
		}
	}
	l.begin(0, runbookCookie).ready()
	l.has(0, "q")
	if said := l.nodes[0].stdout.String(); !strings.Contains(said, "warren cluster init") {
		t.Errorf("with messages: %s", said)
	}
}
