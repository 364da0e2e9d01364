package client

import (
	"errors"

	"github.com/warrenmq/warren/protocol"
)

// ErrRejected means that the broker nacked a message.
var ErrRejected = errors.New("the message was refused: a queue is full, or its nodes do not answer")

// Publish publishes a message and waits for its confirm. routed is false if it reached no queue.
func (c *Conn) Publish(exchange, key string, props protocol.Properties, body []byte) (routed bool, err error) {
	if _, err := c.Call(1, &protocol.ConfirmSelect{}); err != nil {
		return false, err
	}
	frames := protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{
		Exchange: []byte(exchange), RoutingKey: []byte(key), Mandatory: true,
	})
	frames = protocol.AppendContent(frames, 1, props, body, c.size)
	sent := make(chan error, 1) // the broker may write while the message is being sent
	go func() {
		_, err := c.conn.Write(frames)
		sent <- err
	}()
	defer func() { <-sent }() //nolint:errcheck // the broker says what went wrong
	routed = true
	for {
		m, err := c.Next()
		if err != nil {
			return false, err
		}
		switch m.(type) {
		case *protocol.BasicReturn:
			routed = false
			if _, _, err := c.Content(); err != nil {
				return false, err
			}
		case *protocol.BasicNack:
			return false, ErrRejected
		case *protocol.BasicAck:
			return routed, nil
		}
	}
}
