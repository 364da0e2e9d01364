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

// Message is a message for [Broker.SendMessage], or from [Broker.ReceiveMessage].
type Message struct {
	VHost      string // "/" if empty
	Exchange   string // if empty, RoutingKey names a queue
	RoutingKey string
	Properties protocol.PropertyList // when sending, only a zero-valued property needs its flag in Present
	Body       []byte
}

// ErrNoRoute is returned, wrapped, for a message that is routed to no queue.
var ErrNoRoute = errors.New("no queue takes the message")

// ErrClosed is returned by calls that fail because the broker has been closed.
var ErrClosed = errors.New("the broker is closed")

// SendMessage publishes a message and waits for its confirm, which gives the same guarantee as for an AMQP client. The message is
// persistent unless its properties specify otherwise. Each call opens and closes an in-process connection, so a program that sends
// thousands of messages a second should use an AMQP client. During a memory or disk alarm it waits. If ctx ends or the broker is closed
// after the message was handed over, it may still reach its queues.
func (b *Broker) SendMessage(ctx context.Context, m Message) error {
	m.Properties.DeliveryMode = cmp.Or(m.Properties.DeliveryMode, persistent)
	m.Properties.Present |= property.Given(&m.Properties)
	if refusal := m.overlong(); refusal != nil {
		return refusal
	}
	if cleared, _ := b.alarms.Cleared(); cleared != nil { // a blocked connection would keep the message after ctx has ended
		select {
		case <-cleared:
		case <-ctx.Done():
		case <-b.running.Done():
		}
	}
	c, err := b.dialAsOperator(ctx, m.VHost)
	if err != nil {
		return err
	}
	defer c.end()
	routed, err := c.Publish(m.Exchange, m.RoutingKey, m.Properties.Append(nil), m.Body)
	switch {
	case err != nil:
		return b.cause(ctx, err)
	case !routed:
		return fmt.Errorf("%w: exchange %q, routing key %q", ErrNoRoute, m.Exchange, m.RoutingKey)
	}
	return nil
}

// overlong returns an error if a string exceeds AMQP's length limit.
func (m *Message) overlong() *protocol.Error {
	refusal := cmp.Or(check.Overlong("vhost", m.VHost), check.Overlong("exchange", m.Exchange), check.Overlong("routing key", m.RoutingKey))
	for _, p := range property.All {
		if text, is := p.In(&m.Properties).(*string); is {
			refusal = cmp.Or(refusal, check.Overlong(p.Name, *text))
		}
	}
	return refusal
}

const persistent = 2 // delivery mode

// Received is a delivered message, which its queue keeps until [Received.Ack] or [Received.Requeue] settles it. A message that is unsettled
// when the broker stops is requeued.
type Received struct {
	Message
	Redelivered bool

	broker  *Broker
	tag     uint64
	conn    *ownConn
	settled atomic.Bool
	last    chan error // the result of the last read from the connection
}

// ReceiveMessage waits for the next message of a queue, until ctx is done. An empty vhost means "/". An auto-delete queue stays. From
// a stream it returns only a message that arrives while it waits.
func (b *Broker) ReceiveMessage(ctx context.Context, vhost, queue string) (*Received, error) {
	if refusal := cmp.Or(check.Overlong("vhost", vhost), check.Overlong("queue", queue)); refusal != nil {
		return nil, refusal
	}
	c, err := b.dialAsOperator(ctx, vhost)
	if err != nil {
		return nil, err
	}
	d, err := b.receive(ctx, c, queue)
	if err != nil {
		return nil, b.cause(ctx, err)
	}
	r := &Received{
		Message:     Message{c.vhost, string(d.Exchange), string(d.RoutingKey), d.Properties.Decode(), d.Body},
		Redelivered: d.Redelivered, broker: b, tag: d.DeliveryTag, conn: c, last: make(chan error, 1),
	}
	go func() { // the connection must be read, also when the broker stops
		_, err := c.Next()
		_ = c.raw.Close() // nothing more will arrive
		r.last <- err
	}()
	return r, nil
}

// cancelTime is how long a queue may take to answer after the context of ReceiveMessage has ended.
const cancelTime = time.Second

// receive takes a message on c, and detaches c from ctx. If it fails, it closes c.
func (b *Broker) receive(ctx context.Context, c *ownConn, queue string) (*client.Delivery, error) {
	if !c.release() {
		return nil, ctx.Err()
	}
	returned := make(chan struct{})
	defer close(returned)
	defer context.AfterFunc(ctx, func() {
		select {
		case <-returned:
		case <-time.After(cancelTime):
			_ = c.raw.Close() // a pipe always closes
		}
	})()
	take := c.Receive
	if v := b.editor.Catalog().VHost(c.vhost); v != nil {
		if q := v.Queue(queue); q != nil && q.AutoDelete {
			take = c.Poll
		}
	}
	d, err := take(ctx, queue)
	if err != nil {
		c.Close()
	}
	return d, err
}

// cause returns why a call has failed with err.
func (b *Broker) cause(ctx context.Context, err error) error {
	if b.closing.Load() {
		err = ErrClosed
	}
	return cmp.Or(ctx.Err(), err)
}

// orClosed replaces an error with ErrClosed if the broker is closing.
func (b *Broker) orClosed(err error) error {
	if err != nil && b.closing.Load() {
		return ErrClosed
	}
	return err
}

// ErrSettled is returned for a message that is already settled.
var ErrSettled = errors.New("the message is settled already")

// Ack acknowledges the message.
func (r *Received) Ack() error { return r.settle(&protocol.BasicAck{DeliveryTag: r.tag}) }

// Requeue returns the message to its queue.
func (r *Received) Requeue() error {
	return r.settle(&protocol.BasicReject{DeliveryTag: r.tag, Requeue: true})
}

func (r *Received) settle(how protocol.Method) error {
	if r.settled.Swap(true) {
		return ErrSettled
	}
	return r.broker.orClosed(r.sendLast(how))
}

// sendLast sends a method, and closes the connection gracefully.
func (r *Received) sendLast(how protocol.Method) error {
	if err := r.conn.Send(client.Channel, how); err != nil {
		return err
	}
	if err := r.conn.Send(0, &protocol.ConnectionClose{ReplyCode: protocol.CodeReplySuccess}); err != nil {
		return err
	}
	return <-r.last
}

// ownConn is a connection of the broker to itself that is closed when a context ends.
type ownConn struct {
	*client.Conn
	raw     net.Conn
	vhost   string
	release func() bool // detaches it from the context; false if that has ended
}

func (b *Broker) dialAsOperator(ctx context.Context, vhost string) (*ownConn, error) {
	if err := b.cause(ctx, nil); err != nil {
		return nil, err
	}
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
		return nil, b.cause(ctx, err)
	}
	return c, nil
}

// end closes the connection, gracefully if its context has not ended.
func (c *ownConn) end() {
	c.Close()
	c.release()
}
