package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/warrenmq/warren/broker/english"
)

// guide is nodes on one machine that are started as RabbitMQ's guide to clustering says: with one cookie file, and a name and a port each.
type guide struct {
	*image
	ports map[string]string
	nodes map[string]*process
}

// guideHost has no sockets of other tests, so that the ports above a free one are free too.
const guideHost = "127.0.0.21"

func newGuide(t *testing.T, cookie string) *guide {
	probe, err := net.Listen("tcp", guideHost+":0")
	if err != nil {
		t.Skip("this system has one loopback address")
	}
	probe.Close()
	g := &guide{newImage(t, "RABBITMQ_NODE_IP_ADDRESS="+guideHost, "WARREN_CLUSTER_LEASE=3s"), map[string]string{}, map[string]*process{}}
	for i, at := range freePorts(t, 3) {
		_, g.ports[[]string{"rabbit", "hare", "bunny"}[i]], _ = net.SplitHostPort(at)
	}
	write(t, g.dir, ".erlang.cookie", cookie)
	return g
}

// begin starts a node and does not wait for it.
func (g *guide) begin(name string, env ...string) *process {
	env = slices.Concat(g.env, []string{"XDG_STATE_HOME=", "RABBITMQ_NODENAME=" + name, "RABBITMQ_NODE_PORT=" + g.ports[name]}, env)
	p := launchCommand(g.t, g.dir, []string{filepath.Join(g.dir, "rabbitmq-server")}, env...)
	p.addr, g.nodes[name] = guideHost+":"+g.ports[name], p
	return p
}

// above is the address so far above a node's for AMQP.
func (g *guide) above(name string, by int) string {
	port, _ := net.LookupPort("tcp", g.ports[name])
	return fmt.Sprint(guideHost, ":", port+by)
}

func (g *guide) ctl(name string, lines ...string) (said string) {
	g.t.Helper()
	for _, line := range lines {
		said = g.must("rabbitmqctl -q -n " + name + " " + line)
	}
	return said
}

func (g *guide) refused(line, says string) {
	g.t.Helper()
	if said, code := g.exec("rabbitmqctl " + line); code == 0 || !strings.Contains(said, says) {
		g.t.Fatalf("%s: exit code %d: %s", line, code, said)
	}
}

func (g *guide) healthy(name string, nodes int) {
	g.t.Helper()
	within(g.t, clusterPatience, fmt.Sprint("nothing is wrong with nodes: ", nodes), func() bool {
		said, _ := g.exec("rabbitmqctl -q doctor -n " + name)
		return strings.HasPrefix(said, "nothing is wrong with "+english.Count(nodes, "node")+" and ")
	})
}

// TestTheClusteringGuide: a single broker under load becomes the first of three, and loses nothing that it has confirmed. The cluster outlives
// a crash of all, a node answers probes while it waits for the others, and the first node can leave.
func TestTheClusteringGuide(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	g, w := newGuide(t, runbookCookie), newWatch()
	first := g.begin("rabbit")
	first.ready()
	g.begin("hare").ready()
	g.begin("bunny").ready()
	w.load(t, func() string { return first.addr })
	w.goesOn(t)
	w.anew()
	host, _ := os.Hostname()
	g.ctl("hare", "stop_app", "reset", "join_cluster rabbit@"+host, "start_app")
	g.ctl("bunny", "stop_app", "reset", "join_cluster hare@"+host, "start_app")
	g.healthy("rabbit", 3)
	w.goesOn(t)
	w.end()
	t.Logf("longest time without a confirm, by queue: %v", w.gaps())

	for _, p := range g.nodes {
		p.kill()
	}
	g.begin("bunny", "RABBITMQ_NODE_IP_ADDRESS=127.0.0.22") // its address in the cluster stays
	eventually(t, "a node without a majority answers", func() bool {
		_, code := g.exec("rabbitmq-diagnostics -n bunny ping")
		return code == 0
	})
	if said := g.must("rabbitmq-diagnostics -q -n bunny is_booting"); !strings.Contains(said, "is booting") {
		t.Errorf("is_booting: %s", said)
	}
	g.refused("-n bunny list_queues", "still starting")
	g.ctl(g.above("bunny", 20000), "ping", "stop")
	if code := g.nodes["bunny"].ends(); code != 0 {
		t.Errorf("exit code %d: %s", code, g.nodes["bunny"].stderr.String())
	}
	for name := range g.ports {
		g.begin(name)
	}
	g.healthy("hare", 3)
	g.ctl("rabbit", "stop_app", "reset", "start_app")
	if said := g.ctl("rabbit", "cluster_status"); strings.Contains(said, "hare") {
		t.Errorf("the node that was reset says %s", said)
	}
	w.judge(t, g.nodes["hare"], "the guide")
}

// TestASingleBrokerIsNotStoppedInVain: who cannot join it, or would cost it messages, leaves its clients alone.
func TestASingleBrokerIsNotStoppedInVain(t *testing.T) {
	g := newGuide(t, runbookCookie)
	g.begin("rabbit", "WARREN_DEPRECATED_FEATURES_PERMIT_TRANSIENT_NONEXCL_QUEUES=true").ready()
	g.begin("hare").ready()
	ch, at := g.nodes["rabbit"].channel(), g.above("rabbit", 20000)
	if _, err := ch.QueueDeclare("brief", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "brief", "kept")
	g.refused("-n hare join_cluster --erlang-cookie X"+runbookCookie+" rabbit", "another cookie")
	g.refused("-n hare join_cluster other@"+at, "is called rabbit@")
	g.refused("-n hare join_cluster "+g.above("hare", 20000), "cannot join itself")
	g.refused("-n hare join_cluster "+strings.Replace(g.above("hare", 20000), ":", ":0", 1), "cannot join itself")
	g.refused("-n hare join_cluster rabbit", `the queue "brief"`)
	g.ctl(at, "purge_queue brief")
	taken, err := net.Listen("tcp", g.above("rabbit", 20100))
	if err != nil {
		t.Fatal(err)
	}
	g.refused("-n hare join_cluster rabbit", "address already in use")
	taken.Close()
	publish(t, ch, "brief", "still connected")
	g.ctl("rabbit", "stop_app")
	g.refused("-n hare join_cluster rabbit", "start_app on it")
}

// TestWhereASingleBrokerListensForTheCookie: only with a good one, only where it does for AMQP, and not at the cost of its start.
func TestWhereASingleBrokerListensForTheCookie(t *testing.T) {
	g := newGuide(t, "")
	at := g.above("rabbit", 20000)
	listens := func(address string) bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err == nil
	}
	good := "RABBITMQ_ERLANG_COOKIE=" + runbookCookie
	for env, want := range map[string]bool{"": false, "RABBITMQ_ERLANG_COOKIE=secret": false, good + " WARREN_DISTRIBUTION_LISTENER_ENABLED=false": false, good: true} {
		p := g.begin("rabbit", strings.Fields(env)...)
		if p.ready(); listens(at) != want || listens(strings.Replace(at, guideHost, "127.0.0.22", 1)) {
			t.Errorf("with %q: %s", env, p.stdout.String())
		}
		p.stop()
	}
	taken, err := net.Listen("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	p := g.begin("rabbit", good)
	if p.ready(); !strings.Contains(p.stdout.String(), "address already in use") {
		t.Errorf("with a port that is taken: %s", p.stdout.String())
	}
}

// TestNodesOfOneMachineKeepTheirOwnData in any order of starts, and so does a node that gets another name or another port.
func TestNodesOfOneMachineKeepTheirOwnData(t *testing.T) {
	g := newGuide(t, "")
	has := func(name, vhost string, env ...string) {
		t.Helper()
		p := g.begin(name, env...)
		p.ready()
		if said := strings.Fields(g.ctl(name, "list_vhosts --no-table-headers")); !slices.Equal(said, strings.Fields("/ "+vhost)) {
			t.Errorf("%s has the vhosts %q", name, said)
		}
		p.stop()
	}
	g.begin("rabbit").ready()
	if err := os.Remove(filepath.Join(g.dir, "data", "first-node")); err != nil { // as an earlier version leaves it
		t.Fatal(err)
	}
	if p := g.begin("hare"); p.ends() != 1 || !strings.Contains(p.stderr.String(), "RABBITMQ_MNESIA_DIR") {
		t.Errorf("beside an earlier version: %s", p.stderr.String())
	}
	g.ctl("rabbit", "add_vhost first")
	g.nodes["rabbit"].stop()
	g.begin("rabbit").ready()
	g.begin("hare").ready()
	g.ctl("hare", "add_vhost second")
	g.refused("-n hare join_cluster rabbit", "started with a cookie")
	g.nodes["rabbit"].stop()
	g.nodes["hare"].stop()
	has("bunny", "")
	has("hare", "second")
	has("renamed", "first", "RABBITMQ_NODE_PORT="+g.ports["rabbit"])
	has("renamed", "first", "RABBITMQ_NODE_PORT=0")
}

// TestABrokerWithMuchMetadataIsJoined: it is copied to etcd in several requests.
func TestABrokerWithMuchMetadataIsJoined(t *testing.T) {
	const count = 4500
	bindings := make([]string, count)
	for i := range bindings {
		bindings[i] = fmt.Sprintf(`{"vhost": "/", "source": "amq.direct", "destination": "amq.fanout", "destination_type": "exchange", "routing_key": "%d"}`, i)
	}
	g := newGuide(t, runbookCookie)
	g.begin("rabbit").ready()
	g.begin("hare").ready()
	g.ctl("rabbit", "import_definitions "+write(t, g.dir, "definitions.json", `{"bindings": [`+strings.Join(bindings, ",")+"]}"))
	if got := strings.Count(g.ctl("hare", "join_cluster rabbit", "list_bindings"), "amq.fanout"); got != count {
		t.Errorf("there are %d bindings", got)
	}
}

// TestTwoBrokersJoinEachOtherAtOnce: neither waits for the other's command to end.
func TestTwoBrokersJoinEachOtherAtOnce(t *testing.T) {
	g := newGuide(t, runbookCookie)
	g.begin("rabbit").ready()
	g.begin("hare").ready()
	ended := make(chan string, 2)
	var both sync.WaitGroup
	both.Add(2)
	for name, other := range map[string]string{"rabbit": "hare", "hare": "rabbit"} {
		at := heldUp(t, g.above(other, 20000), sync.OnceFunc(func() { both.Done(); both.Wait() }))
		go func() {
			said, _ := g.exec("rabbitmqctl -n " + name + " join_cluster " + at)
			ended <- said
		}()
	}
	eventually(t, "both commands end", func() bool { return len(ended) == 2 })
	t.Log(<-ended, <-ended)
	g.ctl("hare", "join_cluster rabbit")
	g.healthy("rabbit", 2)
}

// heldUp gives an address whose connections lead to another, each after wait has returned.
func heldUp(t *testing.T, to string, wait func()) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	pass := func(from, to net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			wait()
			if out, err := net.Dial("tcp", to); err == nil {
				go pass(in, out)
				go pass(out, in)
			}
		}
	}()
	return l.Addr().String()
}
