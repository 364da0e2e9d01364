package main

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestADeletionInAFrozenEtcdTakesNoConfirmedMessage: the clients were told that their deletions failed, and etcd applies some when it wakes.
func TestADeletionInAFrozenEtcdTakesNoConfirmedMessage(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	l := startLosing(t)
	l.fill(100, 0)
	ch := l.nodes[0].channel()
	must(t, ch.Confirm(false))
	returns := ch.NotifyReturn(make(chan amqp.Return, 1))
	takes := func(queue string) bool {
		ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
		defer cancel()
		answer, err := ch.PublishWithDeferredConfirm("", queue, true, false, amqp.Publishing{})
		must(t, err)
		acked, err := answer.WaitContext(ctx)
		must(t, err)
		select {
		case <-returns:
			return false
		default:
			return acked
		}
	}

	defer func() { _ = l.front.cmd.Process.Signal(syscall.SIGCONT) }() // if the test fails
	taken := map[string]bool{}
	for _, name := range l.freezeEtcdAmidDeletions() {
		taken[name] = takes(name)
	}
	if !takes("lost0") {
		t.Error("a queue that nobody has deleted refuses a message")
	}
	must(t, l.front.cmd.Process.Signal(syscall.SIGCONT))

	for i, node := range l.nodes { // behind these, every deletion is made or fenced off
		conn := node.dial()
		within(t, clusterPatience, "etcd takes changes", func() bool {
			other, err := conn.Channel()
			must(t, err)
			return other.ExchangeDeclare(fmt.Sprint("after", i), "direct", true, false, false, false, nil) == nil
		})
	}
	for name := range taken {
		q, err := ch.QueueDeclare(name, true, false, false, false, nil)
		must(t, err)
		if taken[name] {
			t.Errorf("%s has confirmed a message while its deletion was open, and now has %d", name, q.Messages)
		}
		within(t, clusterPatience, name+" takes messages", func() bool { return takes(name) })
	}
}

// freezeEtcdAmidDeletions deletes queues from lost1 on, if they are empty, and returns those for which that fails. etcd is frozen while it is
// at work: a request that it has not read by then is cancelled with its timeout.
func (l *losing) freezeEtcdAmidDeletions() (names []string) {
	const clients, before = 9, 40
	var next atomic.Int64
	failed, begin := make(chan string, clients), make(chan struct{})
	for i := range clients {
		ch := l.nodes[i%3].channel()
		go func() {
			for <-begin; ; {
				n := next.Add(1)
				if n == before {
					_ = l.front.cmd.Process.Signal(syscall.SIGSTOP) // it runs until the test ends
				}
				if _, err := ch.QueueDelete(fmt.Sprint("lost", n), false, true, false); err != nil || n >= 100 {
					failed <- fmt.Sprint("lost", n)
					return
				}
			}
		}()
	}
	close(begin)
	for range clients {
		names = append(names, <-failed)
	}
	return names
}

// TestNoDeclareOkForAnEndedQueueWithoutALeader: it has ended while etcd was frozen, and the group's next leader removes it.
func TestNoDeclareOkForAnEndedQueueWithoutALeader(t *testing.T) {
	l := startLosing(t)
	home := l.nodes[1]
	arguments := amqp.Table{"x-queue-type": "quorum", "x-quorum-initial-group-size": 1, "x-queue-leader-locator": "client-local", "x-expires": 3000}
	declared(t, home.channel(), "ended", arguments)
	must(t, l.front.cmd.Process.Signal(syscall.SIGSTOP))
	defer func() { _ = l.front.cmd.Process.Signal(syscall.SIGCONT) }() // if the test fails
	within(t, clusterPatience, "the removal fails", func() bool { return strings.Contains(home.stdout.String(), "a queue that ended is still") })
	home.kill()
	if _, err := l.nodes[0].channel().QueueDeclare("ended", true, false, false, false, arguments); !isTimeout(err, "ended") {
		t.Errorf("the declaration hears %v", err)
	}
	must(t, l.front.cmd.Process.Signal(syscall.SIGCONT))
	l.begin(1)
	l.nodes[1].ready()
	within(t, clusterPatience, "the queue is declared", func() bool {
		_, err := l.nodes[0].channel().QueueDeclare("ended", true, false, false, false, arguments)
		return err == nil
	})
}
