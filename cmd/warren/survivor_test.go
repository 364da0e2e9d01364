package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// awaitLog waits until a node has logged a text.
func (c *trio) awaitLog(i int, text string) {
	c.t.Helper()
	within(c.t, clusterPatience, "the log says: "+text, func() bool { return strings.Contains(c.nodes[i].stdout.String(), text) })
}

// TestASurvivorOfARecoveryIsNotReset at any step of its way back: its member of etcd is removed, but its groups still need it.
func TestASurvivorOfARecoveryIsNotReset(t *testing.T) {
	const advice = "warren cluster join"
	c := startTrio(t)
	c.keep(0, "q")
	command(t, c.cluster(1, "init", "--authority", filepath.Join(c.dir, "n1", "cluster", "authority.pem"))...)
	c.must(0, "stop_app")
	c.nodes[2].kill()
	c.nodes[1].kill()
	command(t, c.cluster(1, "recover", "--force")...)
	c.begin(1)
	c.nodes[1].ready()
	c.expect(0, "reset", 69, advice)

	c.nodes[0].stop() // the first node was never told where the other members are
	c.begin(0)
	c.awaitLog(0, "the broker stays stopped")
	c.expect(0, "reset", 69, advice)

	takeAway(t, filepath.Join(c.dir, "n1", "etcd"))
	c.expect(0, "reset", 69, "force_reset does not ask")
	token := strings.TrimSpace(command(t, "cluster", "token", "--data-dir", filepath.Join(c.dir, "n2")))
	command(t, c.cluster(0, "join", token, c.ports[portsOfNode+1])...)
	c.expect(0, "reset", 69, advice)

	c.must(0, "start_app")
	c.has(0, "q")
}

// TestAForgottenFirstNodeIsReset: it finds the cluster by what its own member of etcd knew.
func TestAForgottenFirstNodeIsReset(t *testing.T) {
	c := startTrio(t)
	c.nodes[0].stop()
	c.must(1, "forget_cluster_node n1")
	c.begin(0)
	c.awaitLog(0, "the broker stays stopped")
	c.must(0, "reset")
}

// TestANodeThatLostItsEtcdLeavesByAReset, and takes its member with it: that would keep its replacement out.
func TestANodeThatLostItsEtcdLeavesByAReset(t *testing.T) {
	c := startTrio(t)
	c.must(2, "stop_app")
	takeAway(t, filepath.Join(c.dir, "n3", "etcd"))
	c.must(2, "reset")
	c.expect(0, "forget_cluster_node n3", 69, "there is no node n3")
}

// TestAFailedJoinSaysWhereTheDataAre: the node was reset before its start failed.
func TestAFailedJoinSaysWhereTheDataAre(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	r := startRunbook(t, 3)
	r.must(1, "join_cluster "+r.address(0))
	r.must(2, "join_cluster "+r.address(0), "stop_app", "force_reset", "start_app")
	r.keep(2, "q")
	if said := r.expect(2, "join_cluster "+r.address(0), 69, "forget_cluster_node n3"); !strings.Contains(said, filepath.Join(r.dir, "n3", "reset-")) {
		t.Error(said)
	}
}
