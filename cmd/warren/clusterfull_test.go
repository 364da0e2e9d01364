//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// startSmallThird starts three nodes, of which the third has some 170 MB for messages beside its member of etcd.
func startSmallThird(t *testing.T) *trio {
	t.Helper()
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3)}
	c.hold(3)
	dir := filepath.Join(c.dir, "n3")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	mountDisk(t, dir, "mode=700,size=194m")
	c.start()
	t.Cleanup(func() {
		for i := 0; t.Failed() && i < len(c.nodes); i++ {
			t.Logf("n%d:\n%s", i+1, c.nodes[i].stdout.String())
		}
	})
	return c
}

// refill purges the queue q, and publishes so many messages of 100 kB.
func refill(t *testing.T, ch *amqp.Channel, count int) {
	t.Helper()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueuePurge("q", false); err != nil {
		t.Fatal(err)
	}
	for range count {
		publish(t, ch, "q", string(noise(100_000)))
	}
}

// whileItRuns waits for something, and fails as soon as a process has ended.
func (p *process) whileItRuns(what string, holds func() bool) {
	p.t.Helper()
	within(p.t, clusterPatience, what, func() bool {
		select {
		case <-p.exited:
			p.t.Fatalf("the broker has ended: %s", p.stderr.String())
		default:
		}
		return holds()
	})
}

// caughtUp waits until the third node has taken a snapshot, and nothing is wrong.
func (c *trio) caughtUp() {
	c.t.Helper()
	third := c.nodes[2]
	third.whileItRuns("the node takes a snapshot", func() bool { return strings.Contains(third.stdout.String(), "replaces the log") })
	var said string
	defer func() { c.t.Log(said) }()
	third.whileItRuns("nothing is wrong", func() bool {
		said, _ = c.ctl(2, "doctor")
		return strings.HasPrefix(said, "nothing is wrong with 3 nodes")
	})
}

// TestASnapshotThatDoesNotFitBesideTheOldCopy: the disk has room for either. The node gives up the old one, and publishing goes on.
func TestASnapshotThatDoesNotFitBesideTheOldCopy(t *testing.T) {
	const count = 800 // one copy leaves the disk far from its alarm
	c := startSmallThird(t)
	ch := c.nodes[0].channel()
	refill(t, ch, count)
	c.nodes[2].kill()
	refill(t, ch, count)
	c.begin(2)
	c.nodes[2].ready()
	c.caughtUp()
	c.nodes[0].kill()
	publish(t, c.nodes[2].channel(), "q", "last")
	if got := drain(t, c.nodes[2], "q"); len(got) != count+1 {
		t.Errorf("%d messages of %d", len(got), count+1)
	}
}

// TestASnapshotThatDoesNotFitAtAll: the node goes on, and catches up when the queue is shorter.
func TestASnapshotThatDoesNotFitAtAll(t *testing.T) {
	c := startSmallThird(t)
	ch := c.nodes[0].channel()
	c.nodes[2].kill()
	refill(t, ch, 2200)
	c.begin(2)
	third := c.nodes[2]
	third.whileItRuns("it is refused twice", func() bool { return strings.Count(third.stdout.String(), "no room for the group") >= 2 })
	third.whileItRuns("the doctor says so while the alarm is cleared", func() bool {
		said, _ := c.ctl(0, "doctor")
		return strings.Contains(said, "n3 may have too little disk space") && !strings.Contains(said, "has an alarm")
	})
	refill(t, ch, 0)
	c.caughtUp()
	publish(t, third.channel(), "q", "last")
}

// TestEntriesThatDoNotFit: publishers went on while a nearly full node was down, and its leaders still have what it lacks in their logs.
func TestEntriesThatDoNotFit(t *testing.T) {
	const queues = 12
	c := startSmallThird(t)
	ch := c.nodes[0].channel()
	each := func(do func(queue string) error) {
		for i := range queues {
			if err := do(fmt.Sprint("q", i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill := func(count int) {
		for i := range count {
			publish(t, ch, fmt.Sprint("q", i%queues), string(noise(100_000)))
		}
	}
	each(func(queue string) error { _, err := ch.QueueDeclare(queue, true, false, false, false, nil); return err })
	fill(1000)
	c.nodes[2].kill()
	fill(600)
	c.begin(2)
	third := c.nodes[2]
	third.whileItRuns("it lacks room", func() bool { return strings.Contains(third.stdout.String(), "has no room") })
	each(func(queue string) error { _, err := ch.QueuePurge(queue, false); return err })
	c.caughtUp()
	publish(t, third.channel(), "q0", "last")
	if strings.Contains(third.stdout.String(), "damaged") {
		t.Error("its log speaks of damage")
	}
}
