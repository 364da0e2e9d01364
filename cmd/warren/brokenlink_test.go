//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// hosted is three nodes on hosts of their own, with TLS, etcd in them, and the usual lease. Each has a client with an exclusive queue.
type hosted struct {
	trio
	lan    *lan
	owners []*amqp.Channel
}

func startHosted(t *testing.T) *hosted {
	h := &hosted{t: t, dir: t.TempDir(), nodes: make([]*process, 3), enter: map[int][]string{}, lease: "10s", lan: newLAN(t, 3)}
	for i, host := range h.lan.hosts {
		h.ports = append(h.ports, host.addr+":5672", host.addr+":25672", host.addr+":2379", host.addr+":2380")
		h.enter[i] = append(host.enter(), "env", "WARREN_LOOPBACK_USERS=none", "HTTPS_PROXY=http://"+host.addr+":3128") // nodes ignore it, and nothing listens there
		host.giveDisk(filepath.Join(h.dir, fmt.Sprint("n", i+1)), 2<<30)
	}
	h.start()
	for i, p := range h.nodes {
		h.owners = append(h.owners, p.channel())
		if _, err := h.owners[i].QueueDeclare(fmt.Sprint("own", i), false, false, true, false, nil); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

// serve sees that every node declares, and that none has been taken for dead.
func (h *hosted) serve(when string) {
	h.t.Helper()
	for i, p := range h.nodes {
		within(h.t, clusterPatience, fmt.Sprintf("node %d declares %s", i+1, when), func() bool { return declareAt(p.addr, fmt.Sprint(when, i)) == nil })
		if _, err := h.owners[i].QueueDeclarePassive(fmt.Sprint("own", i), false, false, true, false, nil); err != nil {
			h.t.Fatalf("the exclusive queue on node %d %s: %v", i+1, when, err)
		}
	}
}

// doctorSays waits until the doctor says something.
func (h *hosted) doctorSays(i int, what string) {
	h.t.Helper()
	var said string
	defer func() {
		if !strings.Contains(said, what) {
			h.t.Logf("the doctor last said:\n%s", said)
		}
	}()
	within(h.t, clusterPatience, "the doctor says: "+what, func() bool {
		said, _ = h.ctl(i, "doctor")
		return strings.Contains(said, what)
	})
}

// TestALinkBetweenTwoNodesFails, each in turn: two of them lead to the leader of etcd. No group loses its majority, and so no leader moves.
// All queues are served through both ends all the same.
func TestALinkBetweenTwoNodesFails(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	if !inNamespaces(t) {
		return
	}
	h, w := startHosted(t), newWatch()
	var turn atomic.Int64
	w.load(t, func() string { return h.nodes[turn.Add(1)%3].addr })
	for i, a := range h.lan.hosts {
		j := (i + 1) % 3
		b := h.lan.hosts[j]
		w.goesOn(t)
		w.anew()
		a.cut(b)
		b.cut(a)
		h.doctorSays(i, fmt.Sprintf("node n%d reaches n%d only through n%d", j+1, i+1, (j+1)%3+1))
		w.goesOn(t)
		h.serve(fmt.Sprint("without link ", i))
		if said, code := h.tool((j+1)%3, "rabbitmq-diagnostics", "check_if_node_is_quorum_critical"); code == 0 {
			t.Errorf("the node that links the two others may stop: %s", said)
		}
		t.Logf("nodes %d and %d apart: longest time without a confirm, by queue: %v", i+1, j+1, w.gaps())
		a.mend(b)
		b.mend(a)
		h.doctorSays(i, "nothing is wrong")
	}
	w.end()
	h.settle(w.names())
	w.judge(t, h.nodes[0], "three broken links")
}

// TestTheDiskOfAnEmbeddedEtcdHangs, that of each node in turn: the node uses another member, and its own again afterwards.
func TestTheDiskOfAnEmbeddedEtcdHangs(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	if !inNamespaces(t) {
		return
	}
	h := startHosted(t)
	for i, host := range h.lan.hosts {
		if host.disk == "" {
			t.Skip("this system lets the test mount no file systems, so that none can be stalled")
		}
		host.freeze()
		h.serve(fmt.Sprint("without disk ", i))
		h.doctorSays((i+1)%3, fmt.Sprintf("the member of etcd on node n%d does not answer", i+1))
		host.thaw()
		h.doctorSays(i, "nothing is wrong")
	}
}
