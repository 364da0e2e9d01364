package client

import (
	"fmt"

	"github.com/warrenmq/warren/protocol"
)

// Delivery is a message that waits to be settled.
type Delivery struct {
	protocol.BasicDeliver
	Properties protocol.Properties
	Body       []byte
}

// Receive waits for the next message of a queue, until the connection's deadline. No other message is prefetched.
func (c *Conn) Receive(queue string) (*Delivery, error) {
	if _, err := c.Call(Channel, &protocol.BasicQos{PrefetchCount: 1}); err != nil {
		return nil, err
	}
	started, err := c.Call(Channel, &protocol.BasicConsume{Queue: queue})
	if err != nil {
		return nil, err
	}
	m, err := c.Next()
	if err != nil {
		return nil, err
	}
	head, is := m.(*protocol.BasicDeliver)
	if !is { // basic.cancel
		return nil, fmt.Errorf("the queue %q was deleted, or is not available", queue)
	}
	d := &Delivery{BasicDeliver: *head}
	if d.Properties, d.Body, err = c.Content(); err != nil {
		return nil, err
	}
	_, err = c.Call(Channel, &protocol.BasicCancel{ConsumerTag: started.(*protocol.BasicConsumeOk).ConsumerTag})
	return d, err
}
