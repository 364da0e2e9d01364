package main

import (
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestWhatADeadNodeHeldIsFreeLongBeforeItsLeaseEnds: its client connects elsewhere, and gets its exclusive queue and its message again.
// A node that is only frozen meanwhile keeps what it has.
func TestWhatADeadNodeHeldIsFreeLongBeforeItsLeaseEnds(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), lease: "1h"}
	c.hold(3)
	c.start()
	lock := func(conn *amqp.Connection) error {
		ch, err := conn.Channel()
		must(t, err)
		_, err = ch.QueueDeclare("lock", false, false, true, false, nil)
		return err
	}
	victim, other := c.nodes[2], c.nodes[0].dial()
	ch := c.nodes[0].channel()
	_, err := ch.QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	must(t, ch.Publish("", "q", false, false, amqp.Publishing{}))
	holder, err := amqp.Dial("amqp://guest:guest@" + victim.addr + "/?heartbeat=600")
	must(t, err)
	defer holder.Close()
	must(t, lock(holder))
	takeOne(t, holder, false)

	must(t, victim.cmd.Process.Signal(syscall.SIGSTOP))
	frozen := time.Now()
	within(t, clusterPatience, "the others have given up its connections", func() bool {
		if lock(other) == nil {
			t.Fatal("a frozen node has lost its exclusive queue")
		}
		return time.Since(frozen) > 8*time.Second
	})
	victim.kill()
	within(t, patience, "the lock is free", func() bool { return lock(other) == nil })
	within(t, clusterPatience, "the message is back", func() bool {
		d, there, err := ch.Get("q", true)
		must(t, err)
		return there && d.Redelivered
	})
}

// TestADeclarationOutlivesTheLeaderOfEtcd: clients declare when they connect elsewhere, which is the moment at which a node has died.
// One of the three leads etcd, or comes to.
func TestADeclarationOutlivesTheLeaderOfEtcd(t *testing.T) {
	c := startTrio(t)
	for i := range c.nodes {
		ch := c.nodes[(i+1)%len(c.nodes)].channel()
		c.nodes[i].kill()
		if _, err := ch.QueueDeclare("", false, true, true, false, nil); err != nil {
			t.Errorf("when node %d has died: %v", i+1, err)
		}
		c.begin(i)
		c.nodes[i].ready()
	}
}
