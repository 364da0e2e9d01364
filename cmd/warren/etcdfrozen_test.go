package main

import (
	"syscall"
	"testing"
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
		t.Errorf("the live node's queue gives %q, %v", d.Body, err)
	}
}
