package client

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// Delivery is a message that waits to be settled.
type Delivery struct {
	protocol.BasicDeliver
	Properties protocol.Properties
	Body       []byte
}

// Receive waits for the next message of a queue. No other message is prefetched. When ctx is done it cancels its consumer, and still
// returns a message that was on its way: giving it back would count as a delivery.
func (c *Conn) Receive(ctx context.Context, queue string) (d *Delivery, err error) {
	if _, err := c.Call(Channel, &protocol.BasicQos{PrefetchCount: 1}); err != nil {
		return nil, err
	}
	started, err := c.Call(Channel, &protocol.BasicConsume{Queue: queue})
	if err != nil {
		return nil, err
	}
	cancel := sync.OnceFunc(func() {
		_ = c.Send(Channel, &protocol.BasicCancel{ConsumerTag: started.(*protocol.BasicConsumeOk).ConsumerTag}) // the next read fails too
	})
	defer context.AfterFunc(ctx, cancel)()
	for {
		m, err := c.Next()
		if err != nil {
			return nil, err
		}
		switch m := m.(type) {
		case *protocol.BasicDeliver:
			if d, err = c.delivery(*m); err != nil {
				return nil, err
			}
			cancel()
		case *protocol.BasicCancelOk:
			if d == nil {
				return nil, ctx.Err()
			}
			return d, nil
		default: // basic.cancel
			return nil, fmt.Errorf("the queue %q was deleted, or is not available", queue)
		}
	}
}

// pollEvery is how often Poll asks.
const pollEvery = 10 * time.Millisecond

// Poll is like Receive, but uses no consumer, whose end would delete an auto-delete queue.
func (c *Conn) Poll(ctx context.Context, queue string) (*Delivery, error) {
	for again := time.Tick(pollEvery); ; {
		m, err := c.Call(Channel, &protocol.BasicGet{Queue: queue})
		if err != nil {
			return nil, err
		}
		if got, is := m.(*protocol.BasicGetOk); is {
			return c.delivery(protocol.BasicDeliver{DeliveryTag: got.DeliveryTag, Redelivered: got.Redelivered, Exchange: got.Exchange, RoutingKey: got.RoutingKey})
		}
		select {
		case <-again:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// delivery reads the content that follows head.
func (c *Conn) delivery(head protocol.BasicDeliver) (d *Delivery, err error) {
	d = &Delivery{BasicDeliver: head}
	d.Properties, d.Body, err = c.Content()
	return d, err
}
