package main

import (
	"net"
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
	r.begin(0)
	r.nodes[0].says("run rabbitmqctl reset")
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
