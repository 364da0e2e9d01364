package main

import (
	"errors"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// relayQueue is the queue whose messages a worker passes on.
const relayQueue = "h.inbox"

// relaying is a worker that acknowledges a message and publishes its copy in one transaction. Whatever the outcome of a commit, at least
// one of the two remains.
func relaying(c *loadRun, over <-chan struct{}) { c.reconnecting(over, c.relay) }

func (c *loadRun) relay(conn *amqp.Connection, over <-chan struct{}) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := errors.Join(ch.Tx(), ch.Qos(window, 0, false)); err != nil {
		return err
	}
	deliveries, err := ch.Consume(relayQueue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	pace := time.NewTicker(pauseTime)
	defer pace.Stop()
	for {
		select {
		case d, open := <-deliveries:
			if !open {
				return amqp.ErrClosed
			}
			copied := amqp.Publishing{Headers: d.Headers, DeliveryMode: d.DeliveryMode, MessageId: d.MessageId, ContentType: d.ContentType, Body: d.Body}
			if err = ch.Publish("", c.queues[0].name, false, false, copied); err == nil {
				err = d.Ack(false)
			}
		case <-pace.C:
			err = ch.TxCommit()
		case <-over:
			return errEnding
		}
		if err != nil {
			return err
		}
	}
}
