package main

import (
	"path/filepath"
	"testing"
)

// joinedPair is a cluster of two nodes with a message in the queue q.
func joinedPair(t *testing.T) *trio {
	c := founders(t)
	c.keep(0, "q")
	c.join(1)
	c.begin(1)
	c.nodes[1].ready()
	return c
}

// TestANodeOfAnotherClusterTakesAnAddress. It has the same CA, etcd_prefix and number as the node that was there.
func TestANodeOfAnotherClusterTakesAnAddress(t *testing.T) {
	c := joinedPair(t)
	other := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 1), ports: freePorts(t, portsOfNode)}
	copy(other.ports[1:3], c.ports[1:3]) // cluster_listen and etcd_listen
	command(t, other.cluster(0, "init", "--authority", filepath.Join(c.dir, "n1", "cluster", "authority.pem"))...)
	c.nodes[0].stop()
	other.begin(0)
	other.nodes[0].ready()
	c.nodes[1].says("this is node 1 of another cluster")
	other.nodes[0].stop()
	c.begin(0)
	c.nodes[0].ready()
	c.has(0, "q")
}

// TestNodesSwapTheirAddresses in etcd, are refused, and start again at their own.
func TestNodesSwapTheirAddresses(t *testing.T) {
	c := startTrio(t)
	c.keep(0, "q")
	c.nodes[2].stop()
	c.nodes[1].stop()
	second, third := &c.ports[portsOfNode+3], &c.ports[2*portsOfNode+3]
	*second, *third = *third, *second
	c.begin(1)
	c.begin(2)
	notStarted(t, c.nodes[1], "etcd knows another node at https://"+*second)
	notStarted(t, c.nodes[2], "etcd knows another node at https://"+*third)
	*second, *third = *third, *second
	c.begin(1)
	c.begin(2)
	c.nodes[1].ready()
	c.nodes[2].ready()
	c.has(2, "q")
}
