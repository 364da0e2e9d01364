package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/store"
)

// addWithoutEtcd starts one more node, which has no member of etcd.
func (c *trio) addWithoutEtcd(flags ...string) {
	c.t.Helper()
	i := len(c.nodes)
	c.hold(1)
	c.nodes, c.flags = append(c.nodes, nil), append([]string{}, flags...)
	c.join(i)
	c.begin(i)
	c.nodes[i].ready()
	c.flags = nil
}

// TestForgettingThroughAFrontend removes the member of etcd too: it would keep the node's replacement out. Each step is announced.
func TestForgettingThroughAFrontend(t *testing.T) {
	c := startTrio(t)
	c.keep(0, "q")
	announced := c.at(t, 0).nodeEvents()
	c.addWithoutEtcd("--role", "frontend")
	announced("node.added", "n4", 3)
	c.nodes[2].stop()
	c.must(3, "forget_cluster_node n3")
	announced("node.deleted", "n3", 3)
	for _, i := range []int{0, 3} {
		c.expect(i, "forget_cluster_node n3", 69, "there is no node n3")
	}
	takeAway(t, filepath.Join(c.dir, "n3"))
	c.join(2)
	c.begin(2)
	c.nodes[2].ready()
	c.has(2, "q")
	announced("node.added", "n3", 3)
}

// nodeEvents subscribes to the events of membership. The function that it returns expects the next ones: one from each other node that runs.
func (g *guest) nodeEvents() func(key, node string, times int) {
	q, err := g.QueueDeclare("", false, false, true, false, nil)
	g.must(err)
	g.must(g.QueueBind(q.Name, "node.*", "amq.rabbitmq.event", false, nil))
	events := g.reads(q.Name, 0)
	return func(key, node string, times int) {
		g.t.Helper()
		for range times {
			if d := g.next(events); d.RoutingKey != key || d.Headers["node"] != node {
				g.t.Fatalf("%s of %v, want %s of %s", d.RoutingKey, d.Headers["node"], key, node)
			}
		}
	}
}

// TestTheOnlyMemberOfEtcdIsNotReset: the queues of the other nodes are named nowhere else.
func TestTheOnlyMemberOfEtcdIsNotReset(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 1), lease: "10s"}
	c.hold(1)
	c.join(0)
	c.begin(0)
	c.nodes[0].ready()
	c.keep(0, "q")
	c.addWithoutEtcd()
	command(t, c.cluster(1, "init", "--authority", filepath.Join(c.dir, "n1", "cluster", "authority.pem"))...)
	c.must(0, "shrink n1", "stop_app")
	c.expect(0, "reset", 69, "etcd would lose")
	c.must(0, "start_app")
	c.has(1, "q")
}

// TestAResetLeavesEtcdItsMajority, and is refused before the node has left.
func TestAResetLeavesEtcdItsMajority(t *testing.T) {
	c := startTrio(t)
	c.addWithoutEtcd()
	c.healthy(0, 4)
	c.must(2, "shrink n3")
	c.nodes[1].stop()
	c.must(2, "stop_app")
	c.expect(2, "reset", 69, "etcd would lose")
	c.begin(1)
	c.nodes[1].ready()
	c.must(2, "reset")
	c.healthy(0, 3)
}

// TestAResetUndoesAJoin of a node that has not started since.
func TestAResetUndoesAJoin(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	r := startRunbook(t, 2)
	if said := r.must(1, "stop_app", "join_cluster "+r.address(0), "reset", "start_app", "cluster_status"); strings.Contains(said, "n1") {
		t.Errorf("the node that was reset says %s", said)
	}
}

// TestAResetForgetsTheDamage of the old data: the node would give up the groups of its next cluster, and set the new data aside.
func TestAResetForgetsTheDamage(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "000002.log", "")
	v, err := settings.Load(settings.Sources{Flags: map[string]string{"data_dir": dir}})
	must(t, err)
	p := &program{values: v, damage: damage{met: store.ErrDamaged, hopeless: make(chan error, 1)}}
	p.damage.requestRestart(store.ErrDamaged)
	if _, err := p.reset(t.Context(), order{}); err != nil || p.damage.stuck() != nil || len(p.damage.hopeless) > 0 {
		t.Errorf("the reset ends with %v, and leaves %v", err, p.damage.stuck())
	}
}

// TestAFrontendForgetsANodeThatWasResetByForce, and whose new etcd listens where the old member did.
func TestAFrontendForgetsANodeThatWasResetByForce(t *testing.T) {
	c := startTrio(t)
	c.addWithoutEtcd("--role", "frontend")
	c.must(2, "stop_app", "force_reset", "start_app")
	c.must(3, "forget_cluster_node n3")
	c.expect(0, "forget_cluster_node n3", 69, "there is no node n3")
}

// TestJoiningANodeThatWasResetByForce does not pass for done: they are two clusters.
func TestJoiningANodeThatWasResetByForce(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	r := startRunbook(t, 2)
	r.must(1, "join_cluster "+r.address(0), "stop_app")
	r.must(1, "join_cluster n1")
	r.must(0, "join_cluster n2")
	r.must(1, "force_reset", "start_app")
	r.expect(0, "join_cluster n2", 69, "forget_cluster_node n2")
	r.must(0, "stop_app")
	r.expect(0, "join_cluster "+r.address(1), 69, "forget_cluster_node n2")
}

// TestJoiningANeighbourThatIsDown: its name leads to this node's own port, and the refusal says what to do.
func TestJoiningANeighbourThatIsDown(t *testing.T) {
	g := newGuide(t, runbookCookie)
	g.begin("hare").ready()
	g.refused("-n hare join_cluster rabbit@"+guideHost, "start it")
}
