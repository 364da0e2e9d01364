package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

const runbookCookie = "QJXKZVRMTBWPLHGDYNSA"

// runbook is nodes that were started each by itself with the same cookie, as RabbitMQ's are.
type runbook struct{ trio }

func startRunbook(t *testing.T, nodes int) *runbook {
	t.Setenv("RABBITMQ_ERLANG_COOKIE", runbookCookie)
	r := &runbook{trio{t: t, dir: t.TempDir(), nodes: make([]*process, nodes), ports: freePorts(t, portsOfNode*nodes)}}
	for i := range nodes {
		r.begin(i)
	}
	for _, p := range r.nodes {
		p.ready()
	}
	return r
}

// must runs commands of a node that have to succeed, and gives what the last says.
func (c *trio) must(i int, lines ...string) (said string) {
	c.t.Helper()
	for _, line := range lines {
		said = c.expect(i, line, 0, "")
	}
	return said
}

// expect runs a command of any tool, which has to end with a code and to say something.
func (c *trio) expect(i int, line string, code int, says string) string {
	c.t.Helper()
	cmd := exec.Command(binary, append([]string{"ctl", "-q", "--data-dir", filepath.Join(c.dir, fmt.Sprint("n", i+1))}, strings.Fields(line)...)...)
	both, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		c.t.Fatal(err)
	}
	said, got := string(both), cmd.ProcessState.ExitCode()
	if got != code || !strings.Contains(said, says) {
		c.t.Fatalf("%s on n%d: exit code %d: %s", line, i+1, got, said)
	}
	return said
}

// address is where a node is joined.
func (r *runbook) address(i int) string { return r.ports[portsOfNode*i+1] }

// keep gives a node a quorum queue with a message.
func (c *trio) keep(i int, queue string) {
	c.t.Helper()
	ch := c.nodes[i].channel()
	if _, err := ch.QueueDeclare(queue, true, false, false, false, map[string]any{"x-queue-type": "quorum"}); err != nil {
		c.t.Fatal(err)
	}
	publish(c.t, ch, queue, "kept")
}

// has demands that a node serves the message of keep, and leaves it there.
func (c *trio) has(i int, queue string) {
	c.t.Helper()
	ch := c.nodes[i].channel()
	if m, ok, err := ch.Get(queue, false); err != nil || !ok || string(m.Body) != "kept" {
		c.t.Fatalf("%s on n%d: %q, %v", queue, i+1, m.Body, err)
	}
	ch.Close()
}

// healthy waits until a node finds nothing wrong with so many nodes.
func (c *trio) healthy(i, nodes int) {
	c.t.Helper()
	within(c.t, clusterPatience, fmt.Sprint("nothing is wrong with nodes: ", nodes), func() bool {
		said, _ := c.ctl(i, "doctor")
		return strings.HasPrefix(said, "nothing is wrong with "+english.Count(nodes, "node")+" and ")
	})
}

// TestStopAppResetStartApp: the process stays, messages outlive a stop, and a reset leaves an empty broker, the operator's files, and the data aside.
func TestStopAppResetStartApp(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir()}
	data, at, pidFile := filepath.Join(c.dir, "n1"), freePorts(t, 1)[0], filepath.Join(c.dir, "n1", "warren.pid")
	c.nodes = []*process{run(t, c.dir, "--data-dir", data, "--listen", at, "--metrics-listen", "", "--pid-file", pidFile)}
	c.keep(0, "q")
	c.expect(0, "reset", 64, "stop_app")
	c.must(0, "start_app", "stop_app", "stop_app", "ping", "status")
	c.expect(0, "list_queues", 64, "start_app")
	c.expect(0, "check_running", 69, "not running")
	c.expect(0, "-n other start_app", 69, "the node here is")
	c.expect(0, "join_cluster rabbit@127.0.0.1", 69, "has no cookie")
	c.must(0, "start_app")
	c.has(0, "q")

	c.must(0, "stop_app", "reset")
	aside, _ := filepath.Glob(filepath.Join(data, "reset-*"))
	left, _ := filepath.Glob(filepath.Join(data, "*"))
	if len(aside) != 1 || !slices.Equal(left, []string{filepath.Join(data, "LOCK"), filepath.Join(data, "control.sock"), aside[0], pidFile}) {
		t.Fatalf("the data directory has %q", left)
	}
	if said := c.must(0, "start_app", "list_queues"); strings.Contains(said, "q\t") {
		t.Errorf("after the reset: %s", said)
	}
	c.must(0, "stop_app", "stop")
	if code := c.nodes[0].ends(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	c.nodes[0] = run(t, c.dir, "--data-dir", aside[0], "--metrics-listen", "", "--control-socket", "none")
	c.has(0, "q")
}

// TestAFailedStartAppCanBeRepeated: the process stays, and says why.
func TestAFailedStartAppCanBeRepeated(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir()}
	data := filepath.Join(c.dir, "n1")
	run(t, c.dir, "--data-dir", data, "--metrics-listen", "")
	c.must(0, "stop_app")
	other := run(t, c.dir, "--data-dir", data, "--metrics-listen", "", "--control-socket", "none")
	c.expect(0, "start_app", 69, "in use by another process")
	c.expect(0, "force_reset", 69, "in use by another process")
	other.stop()
	c.must(0, "start_app", "check_running")
}

// TestJoiningByCookie: a wrong cookie changes nothing, and the right one is all that a running node needs.
func TestJoiningByCookie(t *testing.T) {
	r := startRunbook(t, 2)
	r.keep(0, "first")
	r.keep(1, "second")
	r.expect(1, "join_cluster --erlang-cookie X"+runbookCookie+" "+r.address(0), 69, "another cookie")
	r.expect(1, "join_cluster --erlang-cookie secret "+r.address(0), 69, "can be guessed")
	r.has(1, "second")
	r.must(1, "join_cluster "+r.address(0))
	r.has(1, "first")
	r.expect(1, "join_cluster n1", 0, "already a member")
}

// TestTheClusteringRunbook builds a cluster and takes it apart with RabbitMQ's commands. No step loses the message.
func TestTheClusteringRunbook(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	r := startRunbook(t, 3)
	r.keep(0, "q")
	r.must(1, "stop_app", "reset", "join_cluster "+r.address(0), "start_app")
	r.must(2, "stop_app", "reset", "join_cluster "+r.address(1), "start_app") // through a node that cannot sign
	r.healthy(0, 3)
	r.has(2, "q")

	r.must(0, "stop_app")
	r.expect(0, "reset", 69, "renew certificates")
	r.must(0, "start_app")
	r.healthy(0, 3)
	r.must(2, "stop_app")
	r.must(0, "forget_cluster_node n3")
	r.must(2, "reset", "join_cluster "+r.address(0), "start_app")
	r.healthy(0, 3)

	r.must(2, "stop_app", "force_reset")
	r.must(0, "forget_cluster_node n3")
	r.must(2, "join_cluster "+r.address(1), "start_app")
	r.healthy(0, 3)

	if said := r.must(2, "stop_app", "reset", "start_app", "cluster_status"); strings.Contains(said, "n1") {
		t.Errorf("the node that was reset says %s", said)
	}
	r.must(1, "stop_app")
	r.expect(1, "reset", 69, "would lose its only copy or its majority")
	r.must(1, "start_app", "shrink n2", "stop_app", "reset")
	r.healthy(0, 1)
	r.has(0, "q")
	r.nodes[0].kill()
	r.begin(0)
	r.nodes[0].ready()
	r.has(0, "q")
}

// TestTheRunbookWithAnEtcdElsewhere: the settings name the cluster, so a node that is reset comes back into it, also one that did not ask.
func TestTheRunbookWithAnEtcdElsewhere(t *testing.T) {
	c := startBesideEtcd(t, 3)
	c.keep(0, "q")
	c.healthy(2, 3)
	for i, reset := range []string{"reset", "force_reset"} {
		c.must(i, "stop_app", reset, "join_cluster n3", "start_app")
		c.healthy(2, 3)
		c.has(i, "q")
	}
}

// TestReplicasByHand: a queue's replicas come and go as the operator says, with those of its group, and by its policy.
func TestReplicasByHand(t *testing.T) {
	t.Setenv("WARREN_QUORUM_QUEUE_CONTINUOUS_MEMBERSHIP_RECONCILIATION_ENABLED", "true")
	c := startTrio(t)
	members := func(queue, want string) {
		t.Helper()
		within(t, clusterPatience, queue+" is on "+want, func() bool {
			rows := c.rows(0, "list_queues", "name", "members")
			return slices.ContainsFunc(rows, func(q map[string]any) bool { return q["name"] == queue && fmt.Sprint(q["members"]) == want })
		})
	}
	c.keep(0, "q")
	c.must(0, "delete_member q n1", "delete_member q n1")
	members("q", "[n2 n3]")
	c.expect(0, "delete_member q n2", 69, "2 members at least")
	c.must(0, "add_member q n1", "add_member q n1", "delete_member q n3", "grow n3 even --queue-pattern ^other$")
	members("q", "[n1 n2]")
	c.must(0, "grow n3 even --queue-pattern ^q$")
	members("q", "[n1 n2 n3]")
	c.has(2, "q")

	c.must(0, `set_policy size ^small$ {"target-group-size":1}`)
	c.keep(0, "small")
	c.must(0, `set_policy size ^small$ {"target-group-size":3}`)
	members("small", "[n1 n2 n3]")
	c.has(1, "small")
}

// TestTheCookieOfTheImage is read where Erlang keeps it, as editors save it.
func TestTheCookieOfTheImage(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	for _, want := range []string{"", runbookCookie} {
		values, err := settings.Load(settings.Sources{Defaults: configure.ContainerSources().Defaults, Flags: map[string]string{"config_dir": "none"}})
		if err != nil {
			t.Fatal(err)
		}
		if cookie, err := cookieOf(values); string(cookie) != want || err != nil {
			t.Errorf("the cookie is %q: %v", cookie, err)
		}
		if err := os.WriteFile(filepath.Join(home, ".erlang.cookie"), []byte("\ufeff"+runbookCookie+"\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
