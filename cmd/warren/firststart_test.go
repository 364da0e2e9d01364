package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
)

// TestABrokerStaysAloneAfterAFailedClusterStart: nothing of it has reached etcd.
func TestABrokerStaysAloneAfterAFailedClusterStart(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 1), ports: freePorts(t, portsOfNode)}
	alone := func() { c.nodes[0] = run(t, c.dir, "--data-dir", filepath.Join(c.dir, "n1"), "--metrics-listen", "") }
	alone()
	c.keep(0, "q")
	c.nodes[0].stop()

	c.flags = []string{"--etcd-endpoints", "http://" + c.ports[2]}
	c.begin(0)
	c.nodes[0].says("etcd does not answer")
	c.nodes[0].kill()
	alone()
	c.nodes[0].stop()

	taken, err := net.Listen("tcp", c.ports[1])
	if err != nil {
		t.Fatal(err)
	}
	c.flags = nil
	c.begin(0)
	c.nodes[0].ends()
	taken.Close()
	alone()
	c.keep(0, "more")
	c.nodes[0].stop()

	c.begin(0)
	c.nodes[0].ready()
	c.has(0, "q")
	c.has(0, "more")
}

// TestAResetAfterAFailedClusterStart takes the member of etcd along: with it the node would be a cluster of its own, whomever it joins.
func TestAResetAfterAFailedClusterStart(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir()}
	data := filepath.Join(c.dir, "n1")
	run(t, c.dir, "--data-dir", data, "--metrics-listen", "")
	member := write(t, data, "etcd/member/snap/db", "")
	if said := c.must(0, "stop_app", "reset"); fileExists(member) {
		t.Errorf("the member is left: %s", strings.TrimSpace(said))
	}
}
