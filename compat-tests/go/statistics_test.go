package compat

import (
	"errors"
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestOnlyCommittedMessagesAreCounted: those that are rolled back, or wait for their commit, are in no statistics.
func TestOnlyCommittedMessagesAreCounted(t *testing.T) {
	t.Parallel()
	m := manage(t)
	vhost, inPath := m.vhost()
	c := m.enter(vhost)
	m.must(created, put, "/queues/"+inPath+"/q", object{"durable": true})
	c.bind("q", "routed", "amq.direct", nil)
	c.must(c.Tx(), "tx.select")
	publish := func(n int) {
		for range n {
			c.publish("amq.direct", "routed", "m")
			c.publish("amq.direct", "dropped", "m")
			c.must(c.PublishWithContext(t.Context(), "amq.direct", "returned", true, false, amqp.Publishing{}), "basic.publish")
		}
	}
	publish(10)
	c.must(c.TxRollback(), "tx.rollback")
	publish(1)
	c.must(c.TxCommit(), "tx.commit")
	publish(10)
	m.shows(30.0, "/vhosts/"+inPath+"/channels", 0, "messages_uncommitted")
	for name, want := range map[string]float64{"publish": 3, "drop_unroutable": 1, "return_unroutable": 1} {
		m.shows(want, "/vhosts/"+inPath+"/channels", 0, "message_stats", name)
		m.shows(want, "/vhosts/"+inPath, "message_stats", name)
	}
	m.shows(3.0, "/exchanges/"+inPath+"/amq.direct", "message_stats", "publish_in")
	m.shows(1.0, "/exchanges/"+inPath+"/amq.direct", "message_stats", "publish_out")
}

// TestConsumerCapacityFallsOnlyWhenMessagesWait, not whenever the consumers are busy: alerts watch it.
func TestConsumerCapacityFallsOnlyWhenMessagesWait(t *testing.T) {
	t.Parallel()
	m := manage(t)
	vhost, inPath := m.vhost()
	c, path := m.enter(vhost), "/queues/"+inPath+"/q"
	m.must(created, put, path, object{"durable": true})
	c.prefetch(1)
	deliveries := c.consumeWith("q", "worker", false, nil)
	c.fill("q", "first")
	c.next(deliveries)
	m.shows(1.0, path, "messages_unacknowledged")
	equal(t, "capacity of a busy consumer", follow(m.get(path), "consumer_capacity"), any(1.0))
	c.eventually("the capacity falls", func() bool {
		c.publish("", "q", "next")
		capacity, _ := follow(m.get(path), "consumer_capacity").(float64)
		return capacity > 0 && capacity < 0.9
	})
}

// TestUncommittedAcksCountMessages, except rejected ones. The channel shows neither as unacknowledged.
func TestUncommittedAcksCountMessages(t *testing.T) {
	t.Parallel()
	m := manage(t)
	vhost, inPath := m.vhost()
	c := m.enter(vhost)
	m.must(created, put, "/queues/"+inPath+"/q", object{"durable": true})
	c.fill("q", slices.Repeat([]string{"m"}, 200)...)
	c.nextBodies(c.consumeWith("q", "worker", false, nil), 200)
	shown := func(uncommitted, unacked float64) {
		t.Helper()
		m.shows(uncommitted, "/vhosts/"+inPath+"/channels", 0, "acks_uncommitted")
		m.shows(unacked, "/vhosts/"+inPath+"/channels", 0, "messages_unacknowledged")
	}
	c.must(c.Ack(2, false), "basic.ack")
	c.must(errors.Join(c.Tx(), c.Ack(190, true), c.TxRollback()), "a rollback")
	c.must(errors.Join(c.Ack(4, false), c.Ack(5, false), c.Ack(70, true), c.Reject(100, false), c.Ack(180, false), c.Nack(150, true, false)), "acks")
	shown(70, 49)
	c.must(errors.Join(c.TxCommit(), c.Ack(0, true)), "a commit")
	shown(49, 0)
}

func TestTheListOfQueuesNamesSoleConsumers(t *testing.T) {
	t.Parallel()
	m := manage(t)
	vhost, inPath := m.vhost()
	c := m.enter(vhost)
	c.since4()
	m.must(created, put, "/queues/"+inPath+"/a", object{"durable": true, "arguments": object{"x-single-active-consumer": true}})
	m.must(created, put, "/queues/"+inPath+"/b", object{"durable": true})
	c.consumeWith("a", "active", false, nil)
	_, err := c.Consume("b", "exclusive", false, true, false, false, nil)
	c.must(err, "basic.consume")
	m.shows("active", "/queues/"+inPath, 0, "single_active_consumer_tag")
	m.shows("exclusive", "/queues/"+inPath, 1, "exclusive_consumer_tag")
}
