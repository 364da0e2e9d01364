package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/property"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// Message is a message as SendMessage takes it and ReceiveMessage gives it.
type Message struct {
	VHost      string // "/" if empty
	Exchange   string // if empty, RoutingKey names a queue
	RoutingKey string
	Properties protocol.PropertyList // to be sent, only an empty one needs its flag in Present
	Body       []byte
}

// ErrNoRoute is returned, wrapped, for a message that no queue takes.
var ErrNoRoute = errors.New("no queue takes the message")

// SendMessage publishes a message, and returns when all its queues have it as safely as what is confirmed to a client. It is persistent unless its
// properties say otherwise. Each call opens and closes a connection within the process: a program that sends thousands a second is better off
// with a client.
func (b *Broker) SendMessage(ctx context.Context, m Message) error {
	m.Properties.DeliveryMode = cmp.Or(m.Properties.DeliveryMode, persistent)
	m.Properties.Present |= property.Given(&m.Properties)
	if refusal := m.overlong(); refusal != nil {
		return refusal
	}
	c, err := b.dialAsOperator(ctx, m.VHost)
	if err != nil {
		return err
	}
	defer c.end()
	routed, err := c.Publish(m.Exchange, m.RoutingKey, m.Properties.Append(nil), m.Body)
	switch {
	case err != nil:
		return cmp.Or(ctx.Err(), err)
	case !routed:
		return fmt.Errorf("%w: exchange %q, routing key %q", ErrNoRoute, m.Exchange, m.RoutingKey)
	}
	return nil
}

// overlong refuses a text for which AMQP has no room.
func (m *Message) overlong() *protocol.Error {
	refusal := cmp.Or(check.Overlong("vhost", m.VHost), check.Overlong("exchange", m.Exchange), check.Overlong("routing key", m.RoutingKey))
	for _, p := range property.All {
		if text, is := p.In(&m.Properties).(*string); is {
			refusal = cmp.Or(refusal, check.Overlong(p.Name, *text))
		}
	}
	return refusal
}

const persistent = 2 // as a delivery mode

// Received is a message that its queue keeps until it is settled. One that is not settled when the broker ends goes back to its queue.
type Received struct {
	Message
	Redelivered bool

	tag     uint64
	conn    *ownConn
	settled atomic.Bool
	last    chan error // what the broker says last on the connection
}

// ReceiveMessage waits for the next message of a queue, as long as the context lasts. The vhost is "/" if it is empty.
func (b *Broker) ReceiveMessage(ctx context.Context, vhost, queue string) (*Received, error) {
	if refusal := cmp.Or(check.Overlong("vhost", vhost), check.Overlong("queue", queue)); refusal != nil {
		return nil, refusal
	}
	c, err := b.dialAsOperator(ctx, vhost)
	if err != nil {
		return nil, err
	}
	d, err := c.Receive(queue)
	if err != nil || !c.release() {
		c.end()
		return nil, cmp.Or(ctx.Err(), err)
	}
	r := &Received{
		Message:     Message{c.vhost, string(d.Exchange), string(d.RoutingKey), d.Properties.Decode(), d.Body},
		Redelivered: d.Redelivered, tag: d.DeliveryTag, conn: c, last: make(chan error, 1),
	}
	go func() { // somebody has to hear the broker, also when it ends
		_, err := c.Next()
		_ = c.raw.Close() // nothing comes any more
		r.last <- err
	}()
	return r, nil
}

// ErrSettled is returned for a message that was settled before.
var ErrSettled = errors.New("the message is settled already")

// Ack says that the message is done with.
func (r *Received) Ack() error { return r.settle(&protocol.BasicAck{DeliveryTag: r.tag}) }

// Requeue gives the message back to its queue.
func (r *Received) Requeue() error {
	return r.settle(&protocol.BasicReject{DeliveryTag: r.tag, Requeue: true})
}

func (r *Received) settle(how protocol.Method) error {
	if r.settled.Swap(true) {
		return ErrSettled
	}
	if err := r.conn.Send(client.Channel, how); err != nil {
		return err
	}
	if err := r.conn.Send(0, &protocol.ConnectionClose{ReplyCode: protocol.CodeReplySuccess}); err != nil {
		return err
	}
	return <-r.last
}

// ownConn is a connection of the broker to itself that ends with a context.
type ownConn struct {
	*client.Conn
	raw     net.Conn
	vhost   string
	release func() bool // from the context; false if that has ended
}

func (b *Broker) dialAsOperator(ctx context.Context, vhost string) (*ownConn, error) {
	peer := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	authority := b.env.Load().Authority
	user, password := authority.Operator()
	operator, err := authority.Password(user, password, peer)
	if err != nil {
		return nil, err
	}
	ticket, cancel := authority.Ticket(operator)
	defer cancel()
	c := &ownConn{raw: b.dialLocal(peer), vhost: cmp.Or(vhost, "/")}
	c.release = context.AfterFunc(ctx, func() { _ = c.raw.Close() })
	if c.Conn, err = client.Open(c.raw, "TICKET", ticket, c.vhost); err == nil {
		err = c.raw.SetDeadline(time.Time{})
	}
	if err != nil {
		c.release()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return c, nil
}

// end closes the connection in order, if its context lasts.
func (c *ownConn) end() {
	c.Close()
	c.release()
}
