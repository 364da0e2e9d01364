//go:build unix

package main

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestGivenUpWhileTheyAreFrozen: two of three nodes thaw after their groups have gone on without them, and hear from each other before
// they hear from etcd. Every message that they confirm from then on is kept.
func TestGivenUpWhileTheyAreFrozen(t *testing.T) {
	const queues = 6
	l := startLosing(t)
	l.fill(queues, 0)
	theirs := l.nodes[1].channel()
	if err := theirs.Confirm(false); err != nil {
		t.Fatal(err)
	}
	signalAll(t, syscall.SIGSTOP, l.nodes[1:]...)
	within(t, clusterPatience, "they are given up", func() bool {
		_, code := l.ctl(fourth, "recover_group", "all", "--force")
		return code == 0
	})
	var answers []*amqp.DeferredConfirmation
	for i := range queues {
		answer, err := theirs.PublishWithDeferredConfirm("", fmt.Sprint("lost", i), true, false, amqp.Publishing{DeliveryMode: amqp.Persistent})
		if err != nil {
			t.Fatal(err)
		}
		answers = append(answers, answer)
	}
	signalAll(t, syscall.SIGSTOP, l.front)
	signalAll(t, syscall.SIGCONT, l.nodes[1:]...)
	withoutEtcd, cancel := context.WithTimeout(t.Context(), 2*time.Second) // enough for an election
	defer cancel()
	_, _ = answers[0].WaitContext(withoutEtcd)
	signalAll(t, syscall.SIGCONT, l.front)
	l.sound(4, 6)
	for i, answer := range answers {
		name := fmt.Sprint("lost", i)
		if confirmed, got := answer.Wait(), drain(t, l.nodes[0], name); confirmed && len(got) != 1 {
			t.Errorf("the message for %s was confirmed, and it has %d", name, len(got))
		}
	}
	if log := l.nodes[1].stdout.String(); strings.Contains(log, "it takes messages again") {
		t.Errorf("etcd answered, and the node has not waited for it: %s", log)
	}
}

// TestNodesThatThawWithoutEtcdTakeMessages: their publishers wait for longer than cluster_patience, and are not refused.
func TestNodesThatThawWithoutEtcdTakeMessages(t *testing.T) {
	l := startLosing(t)
	l.fill(1, 0)
	theirs := l.nodes[1].channel()
	must(t, theirs.Confirm(false))
	signalAll(t, syscall.SIGSTOP, l.front, l.nodes[1])
	defer signalAll(t, syscall.SIGCONT, l.front)
	if _, err := l.nodes[0].channel().QueueDeclare("new", true, false, false, false, nil); err == nil { // it takes longer than a lease
		t.Error("a queue was declared without etcd")
	}
	answer, err := theirs.PublishWithDeferredConfirm("", "lost0", true, false, amqp.Publishing{})
	signalAll(t, syscall.SIGCONT, l.nodes[1])
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
	defer cancel()
	if confirmed, err := answer.WaitContext(ctx); !confirmed {
		t.Errorf("not confirmed (%v): %s", err, l.nodes[1].stdout.String())
	}
	eventually(t, "it warns", func() bool { return strings.Contains(l.nodes[1].stdout.String(), "it takes messages again") })
}

func signalAll(t *testing.T, s syscall.Signal, processes ...*process) {
	t.Helper()
	for _, p := range processes {
		if err := p.cmd.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
}
