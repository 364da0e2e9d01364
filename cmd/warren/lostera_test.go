package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestEtcdIsRestoredFromBeforeARecovery: the groups go on in the era that etcd no longer knows, with all their messages.
func TestEtcdIsRestoredFromBeforeARecovery(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	const queues = 6
	l := startLosing(t)
	l.fill(queues, 0)
	publishAll := func(body string) {
		for i := range queues {
			publish(t, l.front.channel(), fmt.Sprint("lost", i), body)
		}
	}
	publishAll("before")
	dir, snapshot := filepath.Join(l.dir, "n4", "etcd"), filepath.Join(l.dir, "snapshot")
	l.copyEtcd(snapshot, dir)
	l.sound(4, 6)
	l.lose(1)
	l.lose(2)
	l.recoverAll()
	l.restore(1) // the third keeps the old era
	publishAll("after")
	l.nodes[0].stop()
	l.nodes[1].stop()
	l.copyEtcd(dir, snapshot)
	l.begin(0)
	l.begin(1)
	l.restore(2)
	l.sound(4, 6)
	for i := range queues {
		if got := drain(t, l.front, fmt.Sprint("lost", i)); len(got) != 2 {
			t.Errorf("queue %d has %q", i, got)
		}
	}
}

// copyEtcd copies a directory while etcd is stopped.
func (l *losing) copyEtcd(to, from string) {
	old := l.front
	old.stop()
	must(l.t, os.RemoveAll(to))
	must(l.t, os.CopyFS(to, os.DirFS(from)))
	l.front = launch(l.t, l.dir, old.cmd.Args[1:]...)
	l.front.addr = old.addr
	l.front.ready()
}

func (l *losing) recoverAll() {
	within(l.t, clusterPatience, "they are given up", func() bool {
		_, code := l.ctl(fourth, "recover_group", "all", "--force")
		return code == 0
	})
}

// TestARecoveryAfterEtcdHasForgottenOne: the members of the forgotten era come back as a majority, with another log.
func TestARecoveryAfterEtcdHasForgottenOne(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	l := startLosing(t)
	l.fill(1, 0)
	dir, snapshot := filepath.Join(l.dir, "n4", "etcd"), filepath.Join(l.dir, "snapshot")
	l.copyEtcd(snapshot, dir)
	l.sound(4, 6)
	l.lose(1)
	l.lose(2)
	l.wait(1, 2)
	l.recoverAll()
	l.restore(1)
	for range 20 {
		publish(t, l.front.channel(), "lost0", "given up")
	}
	l.lose(0)
	l.lose(1)
	l.copyEtcd(dir, snapshot)
	l.restore(2)
	l.wait(0, 1)
	l.recoverAll()
	publish(t, l.front.channel(), "lost0", "kept")
	l.restore(0)
	l.restore(1)
	l.sound(4, 6)
	l.nodes[2].stop()
	if got := drain(t, l.front, "lost0"); len(got) != 1 || got[0] != "kept" {
		t.Errorf("the queue has %q", got)
	}
}
