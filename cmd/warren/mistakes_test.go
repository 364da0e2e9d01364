package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// founders are two nodes of which each has run warren cluster init, and the first has started.
func founders(t *testing.T) *trio {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2), ports: freePorts(t, 2*portsOfNode)}
	for i := range c.nodes {
		command(t, c.cluster(i, "init")...)
	}
	c.begin(0)
	c.nodes[0].ready()
	return c
}

// cluster gives the arguments of a warren cluster command on a node.
func (c *trio) cluster(i int, words ...string) []string {
	return slices.Concat([]string{"cluster"}, words, c.args(i))
}

// TestANodeOfAnotherClusterDoesNotJoinByAToken: it would go on with its own etcd, as a second cluster.
func TestANodeOfAnotherClusterDoesNotJoinByAToken(t *testing.T) {
	c := founders(t)
	c.keep(0, "q")
	c.begin(1)
	c.nodes[1].ready()
	token := strings.TrimSpace(command(t, "cluster", "token", "--data-dir", filepath.Join(c.dir, "n1")))
	if said := refusal(t, c.cluster(1, "join", token, c.ports[1])...); !strings.Contains(said, "a node of another cluster") {
		t.Errorf("join says %s", said)
	}
	c.must(1, "stop_app", "reset")
	c.join(1)
	c.must(1, "start_app")
	c.has(1, "q")
}

// TestAnInitBeforeAJoinLeavesNoKey, with which the node would renew its certificate.
func TestAnInitBeforeAJoinLeavesNoKey(t *testing.T) {
	c := founders(t)
	file := filepath.Join(c.dir, "n2", "cluster", "authority.pem")
	key, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c.join(1)
	if kept, _ := filepath.Glob(file + "*"); len(kept) != 1 || kept[0] == file {
		t.Errorf("after joining there are %q", kept)
	}
	write(t, filepath.Dir(file), "authority.pem", string(key)) // as an earlier version leaves it
	if said := refusal(t, c.cluster(1, "token")...); !strings.Contains(said, "has no authority") {
		t.Errorf("token says %s", said)
	}
}

// TestInitMakesNoSecondAuthority for a first node whose key was taken to a safe place.
func TestInitMakesNoSecondAuthority(t *testing.T) {
	c := founders(t)
	safe := filepath.Join(c.dir, "safe.pem")
	if err := os.Rename(filepath.Join(c.dir, "n1", "cluster", "authority.pem"), safe); err != nil {
		t.Fatal(err)
	}
	if said := refusal(t, c.cluster(0, "init")...); !strings.Contains(said, "lacks the key") {
		t.Errorf("init says %s", said)
	}
	if said := command(t, c.cluster(0, "init", "--authority", safe)...); !strings.Contains(said, "in order as it is") {
		t.Errorf("with the key it says %s", said)
	}
}

// TestAFirstNodeDoesNotPassForASingleBroker, whose metadata it still has: it would delete the queues that were declared since.
func TestAFirstNodeDoesNotPassForASingleBroker(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 1), ports: freePorts(t, portsOfNode)}
	dir, copied := filepath.Join(c.dir, "n1"), filepath.Join(c.dir, "copy")
	alone := func(dir string) []string {
		return []string{"--data-dir", dir, "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", ""}
	}
	run(t, c.dir, "--data-dir", dir, "--metrics-listen", "").stop()
	c.join(0)
	c.begin(0)
	c.nodes[0].ready()
	c.keep(0, "q")
	command(t, "store", "backup", "--data-dir", dir, copied)
	c.nodes[0].stop()
	notStarted(t, launch(t, c.dir, alone(copied)...), "that of a node of a cluster")

	putBack := takeAway(t, filepath.Join(dir, "node-id"))
	c.begin(0)
	notStarted(t, c.nodes[0], "the file node-id is missing")
	notStarted(t, launch(t, c.dir, alone(dir)...), "the file node-id is missing")
	putBack()
	c.begin(0)
	c.nodes[0].ready()
	c.has(0, "q")

	c.must(0, "stop_app", "reset")
	c.nodes[0].stop()
	run(t, c.dir, "--data-dir", dir, "--metrics-listen", "")
}

// notStarted demands that a broker does not start, and says why.
func notStarted(t *testing.T, p *process, says string) {
	t.Helper()
	if code := p.ends(); code != 1 || !strings.Contains(p.stderr.String(), says) {
		t.Fatalf("exit code %d: %s", code, p.stderr.String())
	}
}

// takeAway moves a file or directory to another place, and gives what puts it back over whatever is there then.
func takeAway(t *testing.T, path string) (putBack func()) {
	t.Helper()
	away := filepath.Join(t.TempDir(), "away")
	if err := os.Rename(path, away); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		if err := errors.Join(os.RemoveAll(path), os.Rename(away, path)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestASignerMendsItsCertificateWhenItStarts, and another node does not go on without TLS.
func TestASignerMendsItsCertificateWhenItStarts(t *testing.T) {
	c := founders(t)
	c.keep(0, "q")
	dir := filepath.Join(c.dir, "n1", "cluster")
	for _, mishap := range []func(){
		func() { remove(t, dir, "ca.pem") },
		func() { remove(t, dir, "node.pem") },
		func() {
			remove(t, dir, "node.pem")
			command(t, c.cluster(0, "init", "--cluster-tls-lifetime", "1ns")...)
		},
		func() {
			remove(t, dir, "node.pem")
			command(t, "cluster", "init", "--data-dir", filepath.Dir(dir), "--cluster-listen", "127.0.0.2:1")
		},
	} {
		c.nodes[0].stop()
		mishap()
		c.begin(0)
		c.nodes[0].ready()
		c.has(0, "q")
	}
	c.join(1)
	remove(t, filepath.Join(c.dir, "n2", "cluster"), "ca.pem")
	c.begin(1)
	notStarted(t, c.nodes[1], "ca.pem: there is none: put it back")
	c.join(1)
	c.begin(1)
	c.nodes[1].ready()
}

// TestANodeSaysThatItsCertificateHasExpired, and how to get one while the signer does not run.
func TestANodeSaysThatItsCertificateHasExpired(t *testing.T) {
	c := founders(t)
	c.join(1)
	c.nodes[0].stop()
	dir, key := filepath.Join(c.dir, "n2", "cluster"), filepath.Join(c.dir, "n1", "cluster", "authority.pem")
	remove(t, dir, "node.pem")
	command(t, c.cluster(1, "init", "--authority", key, "--cluster-tls-lifetime", "1ns")...)
	remove(t, dir, "authority.pem")
	c.begin(1)
	eventually(t, "it says what to do", func() bool { return strings.Contains(c.nodes[1].stdout.String(), "warren cluster init --authority") })
}

// TestNodesMoveToOtherPorts, one after the other.
func TestNodesMoveToOtherPorts(t *testing.T) {
	c := founders(t)
	c.keep(0, "q")
	move := func(i int) {
		c.nodes[i].stop()
		copy(c.ports[portsOfNode*i:], freePorts(t, portsOfNode))
		c.begin(i)
		c.nodes[i].ready()
	}
	move(0)
	c.join(1)
	c.begin(1)
	c.nodes[1].ready()
	move(1)
	move(0)
	c.has(1, "q")
}

// TestANodeDoesNotStartEphemeral: it would confirm the messages of the cluster's clients by itself.
func TestANodeDoesNotStartEphemeral(t *testing.T) {
	c := founders(t)
	c.nodes[0].stop()
	notStarted(t, launch(t, c.dir, append(c.args(0), "--ephemeral", "--listen", c.ports[0], "--management-listen", "", "--metrics-listen", "")...), "with ephemeral")
}

// TestAFirstNodeBeginsItsClusterOnce, also if only its certificates are restored.
func TestAFirstNodeBeginsItsClusterOnce(t *testing.T) {
	c := founders(t)
	c.keep(0, "q")
	c.nodes[0].stop()
	dir, certificates := filepath.Join(c.dir, "n1"), t.TempDir()
	if err := os.CopyFS(certificates, os.DirFS(filepath.Join(dir, "cluster"))); err != nil {
		t.Fatal(err)
	}
	putBack := takeAway(t, dir)
	if err := os.CopyFS(filepath.Join(dir, "cluster"), os.DirFS(certificates)); err != nil {
		t.Fatal(err)
	}
	c.begin(0)
	notStarted(t, c.nodes[0], "would begin a second cluster")
	putBack()
	c.begin(0)
	c.nodes[0].ready()
	c.has(0, "q")
}

// TestAnEmptiedFirstNodeIsToldToJoin: the key of the authority does not bring it back into its cluster.
func TestAnEmptiedFirstNodeIsToldToJoin(t *testing.T) {
	c := founders(t)
	adopt := c.cluster(1, "init", "--authority", filepath.Join(c.dir, "n1", "cluster", "authority.pem"))
	takeAway(t, filepath.Join(c.dir, "n2"))
	if said := command(t, adopt...); !strings.Contains(said, "begins a new one when it starts") {
		t.Errorf("before joining init says %s", said)
	}
	c.keep(0, "q")
	c.join(1)
	remove(t, filepath.Join(c.dir, "n2", "cluster"), "node.pem")
	if said := command(t, adopt...); strings.Contains(said, "begins a new one") {
		t.Errorf("after joining init says %s", said)
	}
	c.begin(1)
	c.nodes[1].ready()
	c.has(1, "q")
}
