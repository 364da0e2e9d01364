package main

import (
	"errors"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestNoAnswerBehindAnAcknowledgementThatCameTooLate: a node is frozen until the others have taken back what its consumers held. When
// it thaws, it reads their acknowledgements, which count for nothing, and a question behind each. A client would take an answer to mean
// that its acknowledgement was kept, so the connection ends without one.
func TestNoAnswerBehindAnAcknowledgementThatCameTooLate(t *testing.T) {
	const each = 20
	questions := map[string]func(*amqp.Connection, *amqp.Channel) error{
		"passive queue.declare": func(_ *amqp.Connection, ch *amqp.Channel) error {
			_, err := ch.QueueDeclarePassive("q", true, false, false, false, nil)
			return err
		},
		"queue.declare": func(_ *amqp.Connection, ch *amqp.Channel) error {
			_, err := ch.QueueDeclare("q", true, false, false, false, nil)
			return err
		},
		"basic.cancel":     func(_ *amqp.Connection, ch *amqp.Channel) error { return ch.Cancel("c", false) },
		"channel.close":    func(_ *amqp.Connection, ch *amqp.Channel) error { return ch.Close() },
		"connection.close": func(conn *amqp.Connection, _ *amqp.Channel) error { return conn.Close() },
		"tx.commit":        func(_ *amqp.Connection, ch *amqp.Channel) error { return ch.TxCommit() },
	}
	c := startTrio(t)
	frozen, other := c.nodes[2], c.nodes[0].channel()
	_, err := other.QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	var all sync.WaitGroup
	var late []func()
	for name, ask := range questions {
		for range each {
			must(t, other.Publish("", "q", false, false, amqp.Publishing{}))
			conn := frozen.dial()
			ch, d := takeOne(t, conn, name == "tx.commit")
			late = append(late, func() {
				must(t, d.Ack(false))
				all.Go(func() {
					if ask(conn, ch) == nil {
						t.Errorf("%s was answered", name)
					}
				})
			})
		}
	}
	must(t, frozen.cmd.Process.Signal(syscall.SIGSTOP))
	within(t, clusterPatience, fmt.Sprint(each*len(questions), " messages are back"), func() bool {
		q, err := other.QueueDeclarePassive("q", true, false, false, false, nil)
		must(t, err)
		return q.Messages == each*len(questions)
	})
	for _, acknowledge := range late {
		acknowledge()
	}
	must(t, frozen.cmd.Process.Signal(syscall.SIGCONT))
	all.Wait()
}

// takeOne gives a channel with a consumer that has a message, and is given no other.
func takeOne(t *testing.T, conn *amqp.Connection, transactional bool) (*amqp.Channel, amqp.Delivery) {
	t.Helper()
	ch, err := conn.Channel()
	must(t, err)
	if transactional {
		must(t, ch.Tx())
	}
	must(t, ch.Qos(1, 0, false))
	deliveries, err := ch.Consume("q", "c", false, false, false, false, nil)
	must(t, err)
	return ch, <-deliveries
}

// TestALockHasOneHolder: an exclusive queue ends with its node's lease, and another client takes the name. The first, which only holds it,
// hears of that when its node thaws. A connection that has lost nothing goes on.
func TestALockHasOneHolder(t *testing.T) {
	c := startTrio(t)
	frozen, other := c.nodes[2], c.nodes[0].dial()
	lock := func(conn *amqp.Connection) error {
		ch, err := conn.Channel()
		must(t, err)
		_, err = ch.QueueDeclare("lock", false, false, true, false, nil)
		return err
	}
	holder, bystander := frozen.dial(), frozen.dial()
	must(t, lock(holder))
	closed := holder.NotifyClose(make(chan *amqp.Error, 1))
	must(t, frozen.cmd.Process.Signal(syscall.SIGSTOP))
	within(t, clusterPatience, "the lock is free", func() bool { return lock(other) == nil })
	must(t, frozen.cmd.Process.Signal(syscall.SIGCONT))
	select {
	case why := <-closed:
		if why.Code != amqp.ConnectionForced {
			t.Errorf("the first holder hears %v", why)
		}
	case <-time.After(patience):
		t.Fatal("the lock has two holders")
	}
	var refusal *amqp.Error
	if err := lock(bystander); !errors.As(err, &refusal) || refusal.Code != amqp.ResourceLocked {
		t.Errorf("a third client hears %v", err)
	}
}

// TestNoCommitToAQueueThatHasEndedMeanwhile: a node is frozen until its queue has ended with its lease, and another node has one of that name.
// When it thaws, it reads commits of messages that it had routed to the old one. They are in no queue, so there is no commit-ok.
func TestNoCommitToAQueueThatHasEndedMeanwhile(t *testing.T) {
	const connections = 20
	c := startTrio(t)
	frozen, other := c.nodes[2], c.nodes[0].dial()
	var channels []*amqp.Channel
	for range connections {
		ch := frozen.channel()
		must(t, ch.Tx())
		_, err := ch.QueueDeclare("q", false, false, false, false, nil)
		must(t, err)
		must(t, ch.Publish("", "q", false, false, amqp.Publishing{}))
		must(t, ch.Qos(0, 0, false)) // the message is routed
		channels = append(channels, ch)
	}
	must(t, frozen.cmd.Process.Signal(syscall.SIGSTOP))
	within(t, clusterPatience, "the name is free", func() bool {
		ch, err := other.Channel()
		must(t, err)
		_, err = ch.QueueDeclare("q", true, false, false, false, nil)
		return err == nil
	})
	var all, begun sync.WaitGroup
	for _, ch := range channels {
		begun.Add(1)
		all.Go(func() {
			if begun.Done(); ch.TxCommit() == nil {
				t.Error("commit-ok for a message that is in no queue")
			}
		})
	}
	begun.Wait()
	must(t, frozen.cmd.Process.Signal(syscall.SIGCONT))
	all.Wait()
}
