package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// says waits until a process has logged something.
func (p *process) says(text string) {
	p.t.Helper()
	eventually(p.t, "the log says "+text, func() bool { return strings.Contains(p.stdout.String(), text) })
}

// TestAForgottenNodeWaitsForItsReset, also the first one, which was never told where the others' etcd is.
func TestAForgottenNodeWaitsForItsReset(t *testing.T) {
	r := joined(t)
	r.must(2, "join_cluster "+r.address(0))
	r.healthy(0, 3)
	r.nodes[0].stop()
	r.must(1, "forget_cluster_node n1")
	told := supervise(t)
	r.begin(0)
	r.nodes[0].says("run rabbitmqctl reset")
	told("READY=1") // or systemd would kill it, and start it again
	r.expect(0, "start_app", 69, "run rabbitmqctl reset")
	r.must(0, "reset", "start_app")
	r.healthy(0, 1)
	r.has(1, "q")
}

// TestForgettingWhatOnlyEtcdKnows: a first start has failed after the node's member was added. A forgetting that ends halfway leaves the same.
func TestForgettingWhatOnlyEtcdKnows(t *testing.T) {
	r := joined(t)
	r.must(2, "stop_app", "join_cluster "+r.address(0), "stop")
	r.nodes[2].ends()
	taken, err := net.Listen("tcp", r.address(2))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	r.begin(2)
	r.nodes[2].ends()
	r.must(0, "forget_cluster_node n3")
	r.expect(0, "forget_cluster_node n3", 69, "there is no node n3")
}

// TestTheNodesOfAListAreReplacedAndAdded as the pods of a StatefulSet are: all have the same settings, at every start.
func TestTheNodesOfAListAreReplacedAndAdded(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), ports: freePorts(t, 4*portsOfNode)}
	t.Setenv("WARREN_ETCD_MEMBERS", "n1=http://"+c.ports[3]+",n2=http://"+c.ports[portsOfNode+3]+",n3=http://"+c.ports[2*portsOfNode+3])
	refused := func(i int, advice string) {
		t.Helper()
		if c.begin(i); c.nodes[i].ends() != 1 || !strings.Contains(c.nodes[i].stderr.String(), advice) {
			t.Fatalf("node %d does not end with the advice to %s: %s", i+1, advice, c.nodes[i].stderr.String())
		}
	}
	loseDisk := func(i int) {
		if err := os.RemoveAll(filepath.Join(c.dir, fmt.Sprint("n", i+1))); err != nil {
			t.Fatal(err)
		}
	}
	for i := range c.nodes {
		c.begin(i)
		if i == 1 {
			c.nodes[1].ready() // the third is a founder, though it is late
		}
	}
	c.whole()
	c.healthy(0, 3)

	c.nodes[2].stop()
	c.must(0, "forget_cluster_node n3")
	refused(2, "empty its data directory")
	loseDisk(2)
	c.begin(2)
	c.healthy(0, 3)

	c.nodes[0].stop()
	loseDisk(0)
	refused(0, "run rabbitmqctl forget_cluster_node n1")
	c.must(1, "forget_cluster_node n1")
	c.begin(0)
	c.healthy(1, 3)

	// The fourth is not in the list. Its first start ends before it has a vote.
	taken, err := net.Listen("tcp", c.ports[3*portsOfNode+1])
	if err != nil {
		t.Fatal(err)
	}
	c.nodes = append(c.nodes, nil)
	refused(3, "choose another with cluster_listen")
	taken.Close()
	c.begin(3)
	c.healthy(0, 4)
	c.nodes[3].stop()
	c.begin(3)
	c.healthy(0, 4)
}

// TestANodeThatWasStartedUnderAnothersName is refused, also while that one is down, and leaves no voter behind when it is forgotten.
func TestANodeThatWasStartedUnderAnothersName(t *testing.T) {
	c := startTrio(t)
	c.keep(0, "q")
	c.nodes[1].stop()
	c.nodes[2].stop()
	p := launch(t, c.dir, append(c.args(2), "--node-name", "n2", "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", "")...)
	if code := p.ends(); code != 1 || !strings.Contains(p.stderr.String(), "forget_cluster_node n2") {
		t.Fatalf("exit code %d: %s", code, p.stderr.String())
	}
	c.begin(1)
	c.nodes[1].ready()
	within(t, clusterPatience, "n3 is forgotten", func() bool { _, code := c.ctl(0, "forget_cluster_node", "n3"); return code == 0 })
	takeAway(t, filepath.Join(c.dir, "n3"))
	c.join(2)
	c.begin(2)
	c.nodes[2].ready()
	c.has(2, "q")
}
