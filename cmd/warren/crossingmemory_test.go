package main

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestExchangesWithAMemoryInACluster has nodes of its own, since it freezes one.
func TestExchangesWithAMemoryInACluster(t *testing.T) {
	c := startTrio(t)
	c.rests()
	t.Run("deduplication", func(t *testing.T) { deduplicatedBeforeDeletion(t, c) })
	t.Run("recent history", func(t *testing.T) { historyWithoutALeader(t, c) })
}

// historyWithoutALeader: a binding that is made while nobody leads the memory of its exchange is given the history all the same.
func historyWithoutALeader(t *testing.T, c *trio) {
	const exchanges = 24 // so that the frozen node leads some
	var binders []*guest
	for i := range exchanges {
		g := c.at(t, 0)
		name := g.durable(fmt.Sprint("history", i))
		g.must(g.ExchangeDeclare(name, "x-recent-history", true, false, false, false, nil))
		g.send(name, "", "past")
		binders = append(binders, g)
	}
	must(t, c.nodes[2].cmd.Process.Signal(syscall.SIGSTOP))
	defer c.nodes[2].kill()
	for i, g := range binders {
		g.must(g.QueueBind(fmt.Sprint("history", i), "", fmt.Sprint("history", i), true, nil))
	}
	for i, g := range binders {
		if d := g.next(g.reads(fmt.Sprint("history", i), 10)); string(d.Body) != "past" {
			t.Fatalf("queue %d gets %q", i, d.Body)
		}
	}
}

// deduplicatedBeforeDeletion: what a deduplicating exchange has confirmed reaches its queue, whichever node deletes the exchange.
func deduplicatedBeforeDeletion(t *testing.T, c *trio) {
	const count = 3000
	for node := range c.nodes {
		g := c.at(t, node)
		name := g.durable(fmt.Sprint("once", node))
		g.must(g.ExchangeDeclare(name, "x-message-deduplication", true, false, false, false, amqp.Table{"x-cache-size": 10}))
		g.must(g.QueueBind(name, "", name, false, nil))
		for _, body := range slices.Repeat([]string{"m"}, count) {
			g.must(g.Publish(name, "", false, false, amqp.Publishing{Body: []byte(body)}))
		}
		g.must(g.ExchangeDelete(name, false, false))
		g.settles(name, count)
	}
}
