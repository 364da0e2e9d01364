package main

import (
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"github.com/warrenmq/warren/cluster/etcdmeta"
)

// startBesideEtcd starts nodes whose etcd runs in the test.
func startBesideEtcd(t *testing.T, nodes int) *trio {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, nodes)}
	c.hold(nodes)
	at := freePorts(t, 2)
	etcd, err := etcdmeta.Embed(t.Context(), etcdmeta.EmbedOptions{
		Name: "one", Dir: filepath.Join(c.dir, "etcd"), ClientURL: "http://" + at[0], PeerURL: "http://" + at[1], Logger: zerolog.Nop(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(etcd.Close)
	c.flags = []string{"--etcd-endpoints", "http://" + at[0]}
	for i := range nodes {
		c.begin(i)
		c.nodes[i].ready()
	}
	c.healthy(0, nodes)
	return c
}

// TestANodeRestartsWhileItsGroupsMoveAway: it still has their only copies, and the move goes on.
func TestANodeRestartsWhileItsGroupsMoveAway(t *testing.T) {
	c := startBesideEtcd(t, 2)
	ch := c.nodes[0].channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, map[string]any{"x-queue-leader-locator": "client-local"}); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "q", "kept")
	c.shrinkToFrozen()
	c.nodes[0].kill()
	_ = c.nodes[1].cmd.Process.Signal(syscall.SIGCONT)
	c.begin(0)
	c.nodes[0].ready()
	c.has(1, "q")
	c.must(0, "shrink n1", "stop_app", "reset")
	c.has(1, "q")
}

// TestWhoBeginsAnewKeepsTheOperatorsFiles: without its settings it would not start again.
func TestWhoBeginsAnewKeepsTheOperatorsFiles(t *testing.T) {
	c := startBesideEtcd(t, 3)
	dir := filepath.Join(c.dir, "n3")
	c.nodes[2].stop()
	c.flags = append(c.flags, "--config", write(t, dir, "warren.conf", "log.file = "+filepath.Join(dir, "warren.log")+"\nlog.console = true\n"))
	remove(t, dir, "MANIFEST-*")
	for range 2 {
		c.begin(2)
		c.nodes[2].ready()
		c.healthy(0, 3)
		c.nodes[2].stop()
	}
}

// joined gives a cluster of two, and a third node that is alone.
func joined(t *testing.T) *runbook {
	if testing.Short() {
		t.Skip("long")
	}
	r := startRunbook(t, 3)
	r.keep(0, "q")
	r.must(1, "join_cluster "+r.address(0))
	r.healthy(0, 2)
	return r
}

// TestANodeOutlivesTheOneThatItHasJoined, which has begun another cluster at the same address.
func TestANodeOutlivesTheOneThatItHasJoined(t *testing.T) {
	r := joined(t)
	command(t, append([]string{"cluster", "init", "--authority", filepath.Join(r.dir, "n1", "cluster", "authority.pem")}, r.args(1)...)...)
	r.must(0, "shrink n1", "stop_app", "reset", "start_app")
	r.must(1, "stop_app", "start_app")
	r.has(1, "q")
}

// TestAResetAfterAStartThatFailed: the node had got into the cluster, whose etcd would wait for its vote for ever.
func TestAResetAfterAStartThatFailed(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	r := startRunbook(t, 2)
	r.keep(0, "q")
	for _, port := range []int{3, 0} { // of etcd's members, and of AMQP: it fails before it has a vote, and after
		r.must(1, "stop_app", "join_cluster "+r.address(0))
		taken, err := net.Listen("tcp", r.ports[portsOfNode+port])
		if err != nil {
			t.Fatal(err)
		}
		r.expect(1, "start_app", 69, "address already in use")
		taken.Close()
		if said, code := r.ctl(1, "reset"); code != 0 { // it may have been given groups meanwhile
			r.expect(1, "reset", 69, "shrink")
			t.Log(said)
			r.must(1, "start_app", "shrink n2", "stop_app", "reset")
		}
		r.must(0, "add_vhost "+strconv.Itoa(port))
		r.healthy(0, 1)
	}
	r.has(0, "q")
}

// TestJoiningWhereANodeIsAlready changes nothing, however the address is written. One that was forgotten is not there.
func TestJoiningWhereANodeIsAlready(t *testing.T) {
	r := joined(t)
	stays := func(i int) {
		t.Helper()
		r.must(i, "join_cluster "+r.address(0))
		if resets := strings.Count(r.nodes[i].stdout.String(), "the node is reset"); resets != 1 {
			t.Fatalf("n%d was reset %d times", i+1, resets)
		}
	}
	r.keep(2, "own")
	r.expect(2, "join_cluster "+strings.Replace(r.address(2), "127.0.0.1", "localhost", 1), 69, "cannot join itself")
	r.has(2, "own")
	stays(1)
	r.must(2, "join_cluster "+r.address(0))
	r.healthy(0, 3)
	r.must(2, "stop_app")
	stays(2)
	r.must(0, "forget_cluster_node n3")
	r.must(2, "join_cluster "+r.address(0), "start_app")
	r.has(2, "q")
}

// TestANodeThatNeverStartedKeepsNoOtherOut: etcd has taken it for a new member, and takes one at a time.
func TestANodeThatNeverStartedKeepsNoOtherOut(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	r := startRunbook(t, 3)
	r.must(1, "stop_app", "join_cluster "+r.address(0))
	taken, err := net.Listen("tcp", r.ports[portsOfNode+3])
	if err != nil {
		t.Fatal(err)
	}
	r.expect(1, "start_app", 69, "address already in use")
	taken.Close()
	r.nodes[1].kill()
	r.must(2, "join_cluster "+r.address(0))
	r.begin(1)
	r.healthy(0, 3)
}

// TestEtcdsFirstStartWasCutShort: the first node is left with a log that has no entries, and the second with a directory that has no log.
func TestEtcdsFirstStartWasCutShort(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	t.Setenv("RABBITMQ_ERLANG_COOKIE", runbookCookie)
	r := &runbook{trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2), ports: freePorts(t, 2*portsOfNode)}}
	member := func(node string) string { return filepath.Join(r.dir, node, "etcd", "member") }
	log, err := wal.Create(zap.NewNop(), filepath.Join(member("n1"), "wal"), []byte{8, 1, 16, 1}) // member 1 of cluster 1
	if err != nil || log.Close() != nil {
		t.Fatal(err)
	}
	for i := range r.nodes {
		r.begin(i)
		r.nodes[i].ready()
	}
	r.keep(0, "q")
	r.must(1, "stop_app", "join_cluster "+r.address(0))
	write(t, member("n2"), "snap/db", "")
	r.must(1, "start_app")
	r.has(1, "q")
}

// TestAGroupLeavesANodeThatNeverOpenedIt: nobody else can begin it.
func TestAGroupLeavesANodeThatNeverOpenedIt(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	c := startBesideEtcd(t, 3)
	ch, said := c.nodes[0].channel(), len(c.nodes[0].stdout.String())
	_ = c.nodes[2].cmd.Process.Signal(syscall.SIGSTOP)
	if _, err := ch.QueueDeclare("q", true, false, false, false, map[string]any{"x-queue-type": "quorum", "x-quorum-initial-group-size": 1}); err != nil {
		t.Fatal(err)
	}
	shrink := exec.CommandContext(t.Context(), binary, "ctl", "--data-dir", filepath.Join(c.dir, "n1"), "shrink", "n3")
	if err := shrink.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = shrink.Wait() })
	eventually(t, "its groups are to move", func() bool { return strings.Count(c.nodes[0].stdout.String()[said:], "placing groups") >= 2 })
	c.nodes[2].kill()
	c.begin(2)
	c.nodes[2].ready()
	c.healthy(0, 3)
}

// TestReplicaCommandsBesideAGroupThatIsDown: they do not wait for an unreplicated group whose node is stopped, and a refused grow does not
// undo a shrink.
func TestReplicaCommandsBesideAGroupThatIsDown(t *testing.T) {
	c := startBesideEtcd(t, 4)
	declare := func(node int, name string, size int) {
		if _, err := c.nodes[node].channel().QueueDeclare(name, true, false, false, false, map[string]any{
			"x-queue-type": "quorum", "x-quorum-initial-group-size": size, "x-queue-leader-locator": "client-local",
		}); err != nil {
			t.Fatal(err)
		}
	}
	declare(0, "q", 3)
	c.must(0, "shrink n2")
	if said, code := c.tool(1, "rabbitmq-upgrade", "drain"); code != 0 {
		t.Fatal(said)
	}
	within(t, clusterPatience, "the first node knows of the drain", func() bool {
		said, _ := c.ctl(0, "doctor")
		return strings.Contains(said, "n2 is drained")
	})
	if said, code := c.ctl(0, "grow", "n2", "all"); code == 0 {
		t.Errorf("a drained node grows: %s", said)
	}
	if said, code := c.tool(1, "rabbitmq-upgrade", "revive"); code != 0 {
		t.Fatal(said)
	}
	within(t, clusterPatience, "the node is still shrunk", func() bool {
		said, _ := c.tool(0, "rabbitmq-queues", "add_member", "q", "n2")
		return strings.Contains(said, "since it was shrunk")
	})
	declare(3, "single", 1)
	c.nodes[3].kill()
	within(t, clusterPatience, "the node is known to be down", func() bool {
		said, _ := c.ctl(0, "doctor")
		return strings.Contains(said, "stored only on nodes that are down")
	})
	for _, args := range []string{"grow n2 all --queue-pattern ^q$", "add_member q n2"} {
		if said, code := c.tool(0, "rabbitmq-queues", strings.Fields(args+" --timeout 60")...); code != 0 {
			t.Errorf("%s: %s", args, said)
		}
	}
}

// shrinkToFrozen freezes the second node, and begins to move the groups of the first.
func (c *trio) shrinkToFrozen() {
	t := c.t
	t.Helper()
	said := len(c.nodes[0].stdout.String())
	_ = c.nodes[1].cmd.Process.Signal(syscall.SIGSTOP) // it is sent nothing
	shrink := exec.CommandContext(t.Context(), binary, "ctl", "--data-dir", filepath.Join(c.dir, "n1"), "shrink", "n1")
	if err := shrink.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = shrink.Wait() })
	eventually(t, "the groups begin to move", func() bool {
		return strings.Contains(c.nodes[0].stdout.String()[said:], "ConfChangeAddLearnerNode")
	})
}
