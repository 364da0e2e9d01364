package main

import (
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// chaffType marks transient messages that are published without confirms. Nothing is promised about them, and they are not judged.
const chaffType = "chaff"

// poll fetches messages with basic.get until the connection breaks, and publishes a transient one after every third. A single broker applies
// these gets, acks and publishes ahead of their sync.
func (c *loadRun) poll(conn *amqp.Connection, over <-chan struct{}) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	t := &acker{loadRun: c, ch: ch}
	for {
		if err := t.getAll(); err != nil {
			return err
		}
		select {
		case <-over:
			return errEnding
		case <-time.After(pauseTime):
		}
	}
}

// getAll acknowledges messages one by one until the queue is empty.
func (t *acker) getAll() error {
	name := t.queues[t.queue].name
	for {
		d, ok, err := t.ch.Get(name, false)
		if err != nil {
			return err
		}
		if !ok { // this reply comes after the acks are on the disk
			t.mark(t.queue, t.sent, settled)
			t.sent = t.sent[:0]
			return nil
		}
		if d.Type != chaffType {
			a := t.read(t.queue, &d)
			t.checkDelivery(a)
			t.mark(t.queue, []uint64{a.n}, acked)
			t.sent = append(t.sent, a.n)
		}
		if err = d.Ack(false); err == nil && d.DeliveryTag%3 == 0 {
			err = t.ch.Publish("", name, false, false, amqp.Publishing{Type: chaffType})
		}
		if err != nil {
			return err
		}
	}
}
