package main

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestAFrozenEtcdEndsNoQueueOfALiveNode, however long it has missed the renewals. Those of a silent node do end.
func TestAFrozenEtcdEndsNoQueueOfALiveNode(t *testing.T) {
	l := startLosing(t)
	live, silent := l.nodes[0].channel(), l.nodes[1].channel()
	_, err := live.QueueDeclare("live", false, false, true, false, nil)
	must(t, err)
	_, err = silent.QueueDeclare("silent", false, false, true, false, nil)
	must(t, err)
	publish(t, live, "live", "kept")

	must(t, l.front.cmd.Process.Signal(syscall.SIGSTOP))
	if _, err := l.nodes[0].channel().QueueDeclare("new", true, false, false, false, nil); err == nil { // it takes longer than a lease
		t.Fatal("a queue was declared without etcd")
	}
	must(t, l.nodes[1].cmd.Process.Signal(syscall.SIGSTOP))
	defer l.nodes[1].kill()
	must(t, l.front.cmd.Process.Signal(syscall.SIGCONT))

	conn := l.nodes[2].dial()
	within(t, clusterPatience, "the silent node's queue ends", func() bool {
		ch, err := conn.Channel()
		must(t, err)
		_, err = ch.QueueDeclare("silent", false, false, true, false, nil)
		return err == nil
	})
	if d, _, err := live.Get("live", true); err != nil || string(d.Body) != "kept" {
		t.Errorf("the live node's queue gives %q, %v:\n%s", d.Body, err, l.nodes[0].stdout.String())
	}
}

// TestAStartEndsTheLeaseOfItsLastLife, which no other node was there to expire. It would be taken for a running copy at its old address.
func TestAStartEndsTheLeaseOfItsLastLife(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	n, address := newNodeWithEtcd(t), freePorts(t, 1)[0]
	n.launch("--cluster-listen", address)
	n.ready()
	n.fill("kept", nil)
	n.kill()
	n.awaitFirstLeaseOverdue()
	n.launch("--cluster-listen", address, "--cluster-address", strings.Replace(address, "127.0.0.1", "localhost", 1))
	n.ready()
	n.has("kept")
}

// TestAResetEndsTheLeaseOfADeadNode, which no other node was there to expire, however long its own lease is.
func TestAResetEndsTheLeaseOfADeadNode(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	n := newNodeWithEtcd(t)
	n.launch("--node-name", "n2", "--data-dir", filepath.Join(n.dir, "n2"), "--listen", n.at[2])
	dead := n.process
	dead.addr = n.at[2]
	dead.ready()
	n.launch("--cluster-lease", "1m", "--role", "frontend")
	n.ready()
	c := &trio{t: t, dir: n.dir}
	if said, code := c.ctl(0, "stop_app"); code != 0 {
		t.Fatal(said)
	}
	dead.kill()
	n.awaitFirstLeaseOverdue()
	if said, code := c.ctl(0, "reset", "--timeout", "40"); code != 0 {
		t.Error(said)
	}
}

func (n *nodeWithEtcd) awaitFirstLeaseOverdue() {
	t := n.t
	t.Helper()
	etcd := n.client(n.at[1])
	alive, err := etcd.Get(t.Context(), "/warren/cluster/alive/1")
	must(t, err)
	eventually(t, "the lease has run out", func() bool {
		left, err := etcd.TimeToLive(t.Context(), clientv3.LeaseID(alive.Kvs[0].Lease))
		return err == nil && left.GrantedTTL-left.TTL > 3
	})
}
