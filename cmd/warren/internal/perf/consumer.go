package perf

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"time"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/protocol"
)

// consumer receives on a connection of its own.
type consumer struct {
	*test
	*conn
	meter *meter
	out   []byte // acknowledgements and polls
	tag   uint64 // of the message being received
	left  uint64 // bytes of its body to come
	sent  int64  // when it was due, in nanoseconds since 1970; 0: unknown
	first bool   // nothing of its body has come yet
	count uint64 // messages
	free  int64  // when its work on the last one is done, in nanoseconds since 1970
	turn  int64  // when its rate allows the next one, in nanoseconds since 1970

	queues []string
	polled int // which of them is asked next
}

// newConsumer returns once the broker has registered the consumer of its first queue, so that it gets whatever is published afterwards.
func (t *test) newConsumer(i int) (*consumer, error) {
	queues := t.plan.queues // all of a list, as in PerfTest
	if t.pattern != "" {
		queues = []string{t.plan.queueOf(i)}
	}
	c, err := t.dial(i, func(c *client.Conn) (err error) {
		if t.polling {
			return nil
		}
		if qos := t.prefetch(); qos > 0 {
			_, err = c.Call(channel, &protocol.BasicQos{PrefetchCount: uint16(qos)})
		}
		consume := protocol.BasicConsume{Queue: queues[0], NoAck: !t.acknowledges(), Arguments: t.consumerArguments()}
		if err == nil {
			_, err = c.Call(channel, &consume)
		}
		for n := 1; n < len(queues) && err == nil; n++ { // deliveries may precede these answers, so hear skips them
			consume.Queue = queues[n]
			err = c.Send(channel, &consume)
		}
		return err
	})
	return &consumer{test: t, conn: c, meter: t.meterOf(i), queues: queues}, err
}

func (o *options) consumerArguments() protocol.RawTable {
	all := table(o.consumerArgs)
	if maps.Copy(all, o.ofConsumers); o.stream && all["x-stream-offset"] == nil {
		all["x-stream-offset"] = "first"
	}
	var arguments protocol.Table
	for key, value := range all {
		arguments = append(arguments, protocol.Field{Key: key, Value: value})
	}
	return arguments.Raw()
}

// poll asks the next queue for a message, if the consumer polls.
func (c *consumer) poll() {
	if c.polling {
		c.out = protocol.AppendMethodFrame(c.out, channel, &protocol.BasicGet{Queue: c.queues[c.polled], NoAck: c.autoAck})
		c.polled = (c.polled + 1) % len(c.queues)
	}
}

// streamQoS is the default prefetch count of readers of streams.
const streamQoS = 200

// prefetch returns the consumers' prefetch count. Reading a stream requires one.
func (o *options) prefetch() int {
	if o.stream {
		return cmp.Or(o.qos, streamQoS)
	}
	return o.qos
}

// acknowledges reports whether consumers acknowledge. Reading a stream requires that too.
func (o *options) acknowledges() bool { return !o.autoAck || o.stream }

// run receives until it has its number of messages, or ctx ends.
func (c *consumer) run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Now()) })
	defer stop()
	take := func(f protocol.Frame) error {
		before := c.count
		if err := c.hear(f); err != nil || c.count == before {
			return err
		}
		if c.latency > 0 || c.consumerRate > 0 {
			if err := c.work(ctx); err != nil {
				return err
			}
		}
		if c.count == c.cmessages {
			return errOver
		}
		c.poll()
		return nil
	}
	c.poll()
	for {
		c.meter.mu.Lock()
		err := c.frames(take)
		c.meter.mu.Unlock()
		if err = cmp.Or(err, c.flush(&c.out)); err == nil {
			err = c.conn.receive()
		}
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errOver) {
			c.leave()
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// leave closes the channel, so that what this consumer was sent beyond its number goes to the others.
func (c *consumer) leave() {
	if len(c.test.consumers) == 1 { // its auto-delete queue stays for the producers
		return
	}
	c.out = protocol.AppendMethodFrame(c.out, channel, &protocol.ChannelClose{ReplyCode: protocol.CodeReplySuccess})
	if c.flush(&c.out) == nil {
		c.skipTo(protocol.ChannelCloseOkID)
	}
}

// hangUp closes the connection, which requeues its unacknowledged messages. It reads until the broker has answered: closing a socket with
// unread data would reset it, and could lose the last acknowledgements.
func (c *consumer) hangUp() {
	c.sendClose()
	_ = c.SetReadDeadline(time.Now().Add(settleTime))
	c.skipTo(protocol.ConnectionCloseOkID)
	_ = c.Close()
}

// skipTo drops frames until a method arrives, or reading fails.
func (c *consumer) skipTo(method protocol.MethodID) {
	skip := func(f protocol.Frame) error {
		if f.Type != protocol.FrameMethod {
			return nil
		}
		if id, _ := protocol.SplitMethod(f.Payload); id == method {
			return errOver
		}
		return nil
	}
	for c.frames(skip) == nil {
		if c.conn.receive() != nil {
			return
		}
	}
}

// work simulates the processing time of a message, and then acknowledges. The caller holds the meter's lock, which is released meanwhile.
func (c *consumer) work(ctx context.Context) error {
	c.meter.mu.Unlock()
	defer c.meter.mu.Lock()
	c.free = max(c.free, c.came) + c.latency.Nanoseconds()
	if c.consumerRate > 0 {
		idle := c.came - time.Second.Nanoseconds() // as in PerfTest, it catches up on no more than a second without messages
		c.turn = max(c.turn, c.began.UnixNano(), idle) + duration(1/c.consumerRate).Nanoseconds()
		c.free = max(c.free, c.turn)
	}
	if wait := time.Until(time.Unix(0, c.free)); wait > 0 {
		rest(ctx, wait)
	}
	return cmp.Or(c.flush(&c.out), ctx.Err())
}

func (c *consumer) hear(f protocol.Frame) error {
	switch f.Type {
	case protocol.FrameMethod:
		id, args := protocol.SplitMethod(f.Payload)
		switch id {
		case protocol.BasicDeliverID:
			if len(args) < 9+int(args[0]) {
				return errors.New("the broker delivers something that is no message")
			}
			c.tag = binary.BigEndian.Uint64(args[1+int(args[0]):])
		case protocol.BasicGetOkID:
			var got protocol.BasicGetOk
			err := got.Decode(args)
			c.tag = got.DeliveryTag
			return err
		case protocol.BasicGetEmptyID:
			c.poll()
		case protocol.BasicCancelID:
			return errors.New("the queue was deleted, or is not available")
		case protocol.ChannelCloseID, protocol.ConnectionCloseID:
			return ended(f.Payload)
		}
	case protocol.FrameHeader:
		h, err := protocol.ParseContentHeader(f.Payload)
		if err != nil {
			return err
		}
		if c.left, c.sent, c.first = h.BodySize, 0, true; c.left == 0 {
			c.received()
		}
	case protocol.FrameBody:
		if c.first && len(f.Payload) >= stampSize {
			c.sent = int64(binary.BigEndian.Uint64(f.Payload))
		}
		c.first = false
		if c.left -= min(c.left, uint64(len(f.Payload))); c.left == 0 {
			c.received()
		}
	}
	return nil
}

// dayOld is the greatest age at which the start of a body is accepted as a timestamp.
const dayOld = int64(24 * time.Hour)

// received counts a message, and acknowledges if it is time to. The meter's lock is held.
func (c *consumer) received() {
	c.count++
	c.meter.received.Add(1)
	if took := max(c.came, c.free) - c.sent; took > -time.Second.Nanoseconds() && took < dayOld { // otherwise it is not from a load
		record(c.meter.delivery, took)
	}
	if !c.acknowledges() || c.count%uint64(c.ackEvery) != 0 && c.count != c.cmessages {
		return
	}
	if c.nack {
		c.out = protocol.AppendMethodFrame(c.out, channel, &protocol.BasicNack{DeliveryTag: c.tag, Multiple: c.ackEvery > 1, Requeue: c.requeue})
		return
	}
	c.out = protocol.AppendMethodFrame(c.out, channel, &protocol.BasicAck{DeliveryTag: c.tag, Multiple: c.ackEvery > 1})
}
