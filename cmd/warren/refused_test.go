package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
)

// TestABrokerWithDataCannotJoin: the cluster keeps its majority of etcd, and the broker goes on alone.
func TestABrokerWithDataCannotJoin(t *testing.T) {
	refused := func(t *testing.T, c *trio, join func()) {
		t.Helper()
		alone := func() { c.nodes[1] = run(t, c.dir, "--data-dir", filepath.Join(c.dir, "n2"), "--metrics-listen", "") }
		alone()
		c.keep(1, "own")
		c.nodes[1].stop()
		join()
		c.begin(1)
		if code := c.nodes[1].ends(); code != 1 || !strings.Contains(c.nodes[1].stderr.String(), "a broker that was alone") {
			t.Fatalf("exit code %d: %s", code, c.nodes[1].stderr.String())
		}
		c.must(0, "add_vhost more")
		alone()
		c.has(1, "own")
	}
	t.Run("etcd in the nodes", func(t *testing.T) {
		c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2), ports: freePorts(t, 2*portsOfNode)}
		c.join(0)
		c.begin(0)
		c.nodes[0].ready()
		refused(t, c, func() { c.join(1) })
	})
	t.Run("etcd elsewhere", func(t *testing.T) {
		c := startBesideEtcd(t, 1)
		c.nodes, c.ports = append(c.nodes, nil), append(c.ports, freePorts(t, portsOfNode)...)
		refused(t, c, func() {})
	})
}

// TestAFirstStartThatFailsTakesNoVote: with one of two members of etcd away, nothing could be declared.
func TestAFirstStartThatFailsTakesNoVote(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2), ports: freePorts(t, 2*portsOfNode)}
	c.join(0)
	c.begin(0)
	c.nodes[0].ready()
	c.join(1)
	for _, address := range []string{c.ports[portsOfNode+1], c.ports[portsOfNode]} { // for nodes, and for clients
		taken, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		c.begin(1)
		c.nodes[1].ends()
		taken.Close()
		c.must(0, "add_vhost "+address)
	}
	c.begin(1)
	c.healthy(0, 2)
}
