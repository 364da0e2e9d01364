package main

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestCountsAfterAGroupHadNoLeader: connections sit out a time in which their node refuses what is new for a queue. Afterwards, a count
// includes what the connection has published before it asks, as it does for any other.
func TestCountsAfterAGroupHadNoLeader(t *testing.T) {
	const connections = 20
	c := startTrio(t)
	own := c.nodes[0]
	var channels []*amqp.Channel
	for i := range connections {
		ch := own.channel()
		_, err := ch.QueueDeclare(fmt.Sprint("q", i), true, false, false, false, nil)
		must(t, err)
		publish(t, ch, fmt.Sprint("q", i), "before")
		channels = append(channels, ch)
	}
	c.nodes[1].kill()
	c.nodes[2].kill()
	said := func(what string) int { return strings.Count(own.stdout.String(), what) }
	within(t, clusterPatience, "the node refuses", func() bool { return said("the group has no leader") > 0 })
	c.begin(1)
	c.begin(2)
	c.nodes[1].ready()
	c.nodes[2].ready()
	within(t, clusterPatience, "the node takes messages again", func() bool { return said("is taken again") == said("the group has no leader") })
	for i, ch := range channels {
		name := fmt.Sprint("q", i)
		must(t, ch.Publish("", name, false, false, amqp.Publishing{}))
		q, err := ch.QueueDeclarePassive(name, true, false, false, false, nil)
		if must(t, err); q.Messages != 2 {
			t.Errorf("%s is said to have %d of 2 messages", name, q.Messages)
		}
	}
}

// TestConsumersOfAQueueDeletedWithoutALeader are cancelled, so that they can consume from the next of that name. Others stay.
func TestConsumersOfAQueueDeletedWithoutALeader(t *testing.T) {
	c := startTrio(t)
	home, ch := c.nodes[1].channel(), c.nodes[2].channel()
	cancelled := ch.NotifyCancel(make(chan string, 2))
	for _, name := range []string{"deleted", "kept"} {
		declared(t, home, name, amqp.Table{"x-queue-type": "quorum", "x-quorum-initial-group-size": 1, "x-queue-leader-locator": "client-local"})
		_, err := ch.Consume(name, name, false, false, false, false, nil)
		must(t, err)
	}
	c.nodes[1].kill()
	_, err := c.nodes[0].channel().QueueDelete("deleted", false, false, false)
	must(t, err)
	if tag := soon(t, "a consumer is cancelled", cancelled); tag != "deleted" {
		t.Errorf("the consumer of %q is cancelled", tag)
	}
	c.begin(1)
	c.nodes[1].ready()
	within(t, clusterPatience, "the other consumer is still there", func() bool {
		q, err := c.nodes[2].channel().QueueDeclarePassive("kept", true, false, false, false, nil)
		return err == nil && q.Consumers == 1
	})
}

// TestNoDeclareOkForAQueueThatEndsWithItsNode: the node of a queue that is not durable is killed, and before anybody has noticed, clients
// of another declare the queue, as those do that have just lost their connection. Who is told that it is there can use it.
func TestNoDeclareOkForAQueueThatEndsWithItsNode(t *testing.T) {
	c := startTrio(t)
	for _, name := range []string{"restarted", "away"} {
		home := c.nodes[2].channel()
		for _, name := range []string{name, name + ".asked"} {
			_, err := home.QueueDeclare(name, false, false, false, false, nil)
			must(t, err)
		}
		conn, asker := c.nodes[0].dial(), c.nodes[0].channel()
		c.nodes[2].kill()
		var asked sync.WaitGroup
		asked.Go(func() {
			if _, err := asker.QueueDeclarePassive(name+".asked", false, false, false, false, nil); err == nil {
				t.Errorf("%s: the queue is said to be there", name)
			}
		})
		if name == "restarted" {
			c.begin(2)
		}
		var ch *amqp.Channel
		within(t, clusterPatience, "the queue is declared", func() bool {
			var err error
			ch, err = conn.Channel()
			must(t, err)
			_, err = ch.QueueDeclare(name, false, false, false, false, nil)
			return err == nil
		})
		asked.Wait()
		if _, _, err := ch.Get(name, true); err != nil {
			t.Errorf("%s: after declare-ok: %v", name, err)
		}
		if name == "restarted" {
			c.nodes[2].ready()
		}
	}
}
