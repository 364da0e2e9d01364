package main

import (
	"os/exec"
	"path/filepath"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestWhatARecoveryBringsBackIsFlagged: the survivor was away while its messages were acknowledged. It delivers them again, and says so,
// also of those that it passes on. What is published afterwards is new, whoever leads.
func TestWhatARecoveryBringsBackIsFlagged(t *testing.T) {
	l := startLosing(t)
	get := func(queue, body string, redelivered bool) {
		t.Helper()
		var m amqp.Delivery
		within(t, clusterPatience, "the queue has a leader", func() (ok bool) {
			ch := l.front.channel()
			defer ch.Close()
			var err error
			if m, ok, err = ch.Get(queue, false); ok && err == nil {
				err = m.Ack(false)
			}
			return ok && err == nil
		})
		if string(m.Body) != body || m.Redelivered != redelivered {
			t.Errorf("%q, redelivered %v; want %q, %v", m.Body, m.Redelivered, body, redelivered)
		}
	}
	l.lose(2) // so that n1 has what is confirmed
	l.fill(2, 2)
	l.lose(0)
	l.restore(2)
	get("lost0", "0", false)
	l.lose(1)
	l.lose(2)
	l.restore(0)
	l.wait(1, 2)
	l.recoverAll()
	l.ch = l.confirms()
	l.publish("lost0", "new")
	get("lost0", "0", true)
	l.restore(1)
	l.restore(2)
	l.sound(4, 6)
	l.lose(0)
	get("lost0", "1", true)
	get("lost0", "new", false)
	within(t, clusterPatience, "the messages are moved", func() bool {
		return exec.Command(binary, "ctl", "--data-dir", filepath.Join(l.dir, "n4"), "move_messages", "lost1", "lost0").Run() == nil
	})
	get("lost0", "0", true)
}
