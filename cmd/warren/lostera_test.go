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
	copyEtcd := func(to, from string) {
		old := l.front
		old.stop()
		must(t, os.RemoveAll(to))
		must(t, os.CopyFS(to, os.DirFS(from)))
		l.front = launch(t, l.dir, old.cmd.Args[1:]...)
		l.front.addr = old.addr
		l.front.ready()
	}
	copyEtcd(snapshot, dir)
	l.sound(4, 6)
	l.lose(1)
	l.lose(2)
	within(t, clusterPatience, "they are given up", func() bool {
		_, code := l.ctl(fourth, "recover_group", "all", "--force")
		return code == 0
	})
	l.restore(1) // the third keeps the old era
	publishAll("after")
	l.nodes[0].stop()
	l.nodes[1].stop()
	copyEtcd(dir, snapshot)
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
