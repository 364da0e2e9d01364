package broker_test

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/protocol"
)

// holding is a client whose channel 1 may have one message in its hands, and has: "of a". Its consumer "second" has been given the
// messages of b, which are held back.
func holding(t *testing.T, b *broker.Broker) *client {
	t.Helper()
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "a"})
	c.queue(1, protocol.QueueDeclare{Queue: "b"})
	c.publish(1, message{key: "a", body: "of a"}, message{key: "b", body: "0"}, message{key: "b", body: "1"})
	c.send(1, &protocol.BasicQos{PrefetchCount: 1, Global: true})
	expect[*protocol.BasicQosOk](c, 1)
	c.consume(1, protocol.BasicConsume{Queue: "a", ConsumerTag: "first"})
	c.wantDelivery(1, "of a", 1, false)
	c.consume(1, protocol.BasicConsume{Queue: "b", ConsumerTag: "second"})
	c.count(1, "b") // whatever was on its way to the session is there
	return c
}

// TestWhatIsHeldBackReturns to its queue when its consumer goes, however it does: nobody has seen it.
func TestWhatIsHeldBackReturns(t *testing.T) {
	for _, w := range []struct {
		what string
		ends func(c *client)
	}{
		{"the consumer is cancelled", func(c *client) {
			c.send(1, &protocol.BasicCancel{ConsumerTag: "second"})
			expect[*protocol.BasicCancelOk](c, 1)
		}},
		{"the channel is closed", func(c *client) {
			c.send(1, &protocol.ChannelClose{})
			expect[*protocol.ChannelCloseOk](c, 1)
		}},
		{"the channel fails", func(c *client) {
			c.send(1, &protocol.QueueDeclare{Queue: "missing", Passive: true})
			expect[*protocol.ChannelClose](c, 1)
		}},
		{"the connection is closed", func(c *client) { c.close() }},
		{"the connection fails", func(c *client) {
			c.send(1, &protocol.ChannelFlow{})
			expect[*protocol.ConnectionClose](c, 0)
		}},
		{"the client is gone", func(c *client) { c.conn.Close() }},
	} {
		t.Run(w.what, func(t *testing.T) {
			b := start(t)
			c, other := holding(t, b), connect(t, b)
			w.ends(c)
			other.channel(1)
			eventually(t, "both are ready", func() bool { ready, _ := other.count(1, "b"); return ready == 2 })
			for _, want := range []string{"0", "1"} {
				if m, body, ok := other.get(1, "b", true); !ok || body != want || m.Redelivered {
					t.Errorf("got %q (%v), %+v; want %s", body, ok, m, want)
				}
			}
		})
	}
}

// TestWhatIsHeldBackBehindConsumeOk: the consumer is cancelled before the client knows of it.
func TestWhatIsHeldBackBehindConsumeOk(t *testing.T) {
	disk := newSlowDisk()
	b := start(t, func(c *broker.Config) { c.Meta = disk })
	c, other := connect(t, b), connect(t, b)
	c.channel(1)
	other.channel(1)
	other.queue(1, protocol.QueueDeclare{Queue: "q"})
	other.publish(1, bodies("q", 0, 1)...)
	other.count(1, "q")
	c.send(1, &protocol.BasicQos{PrefetchCount: 1, Global: true})
	expect[*protocol.BasicQosOk](c, 1)
	disk.Shut()
	c.send(1, &protocol.QueueDeclare{Queue: "durable", Durable: true}, &protocol.BasicConsume{Queue: "q", ConsumerTag: "one"},
		&protocol.BasicConsume{Queue: "q", ConsumerTag: "two"})
	eventually(t, "both are attached", func() bool { _, consumers := other.count(1, "q"); return consumers == 2 })
	other.publish(1, bodies("q", 1, 2)...)
	eventually(t, "both were given a message", func() bool { ready, _ := other.count(1, "q"); return ready == 0 })
	c.send(1, &protocol.BasicCancel{ConsumerTag: "two"})
	eventually(t, "one is cancelled", func() bool { _, consumers := other.count(1, "q"); return consumers == 1 })
	disk.Lift()
	expect[*protocol.QueueDeclareOk](c, 1)
	expect[*protocol.BasicConsumeOk](c, 1)
	c.wantDelivery(1, "0", 1, false)
	expect[*protocol.BasicConsumeOk](c, 1)
	expect[*protocol.BasicCancelOk](c, 1)
	eventually(t, "what the second never got is ready", func() bool { ready, _ := other.count(1, "q"); return ready == 1 })
}

// TestWhatIsHeldBackGoesOn when there is room, and with its queue.
func TestWhatIsHeldBackGoesOn(t *testing.T) {
	b := start(t)
	c := holding(t, b)
	c.send(1, &protocol.BasicQos{PrefetchCount: 2, Global: true})
	c.wantDelivery(1, "0", 2, false)
	expect[*protocol.BasicQosOk](c, 1)
	c.send(1, &protocol.BasicQos{PrefetchCount: 1, Global: true})
	expect[*protocol.BasicQosOk](c, 1)
	c.send(1, &protocol.BasicAck{DeliveryTag: 2})
	c.count(1, "b") // one is enough: the other message of b waits
	c.send(1, &protocol.QueueDelete{Queue: "b"})
	for range 2 { // queue.delete-ok and basic.cancel
		if _, _, err := c.method(); err != nil {
			t.Fatal(err)
		}
	}
	c.publish(1, message{key: "a", body: "next of a"})
	c.send(1, &protocol.BasicAck{DeliveryTag: 1})
	c.wantDelivery(1, "next of a", 3, false)
}

// TestWhatIsHeldBackAndRecoveredTakesNoRoom: however often everything is given back, consumers get it in the end.
func TestWhatIsHeldBackAndRecoveredTakesNoRoom(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.send(1, &protocol.BasicQos{PrefetchCount: 1, Global: true})
	expect[*protocol.BasicQosOk](c, 1)
	for _, name := range []string{"a", "b"} {
		c.queue(1, protocol.QueueDeclare{Queue: name})
		c.publish(1, message{key: name, body: name + strings.Repeat("x", 300<<10)})
	}
	c.consume(1, protocol.BasicConsume{Queue: "a"})
	next := func() (tag uint64, from string) {
		t.Helper()
		m := expect[*protocol.BasicDeliver](c, 1)
		_, body := c.content(1)
		return m.DeliveryTag, string(body[:1])
	}
	next()
	c.consume(1, protocol.BasicConsume{Queue: "b"})
	for range 20 {
		c.count(1, "b") // whatever was on its way to the session is there
		c.send(1, &protocol.BasicRecover{Requeue: true})
		expect[*protocol.BasicRecoverOk](c, 1)
		next()
	}
	c.send(1, &protocol.BasicRecover{Requeue: true})
	expect[*protocol.BasicRecoverOk](c, 1)
	tag, first := next()
	c.send(1, &protocol.BasicAck{DeliveryTag: tag})
	if _, second := next(); second == first {
		t.Errorf("the message of %s came twice", first)
	}
}

// TestABurstThatIsHeldBackLeavesOneByOne, as acknowledgements make room in the channel.
func TestABurstThatIsHeldBackLeavesOneByOne(t *testing.T) {
	c := connect(t, start(t))
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "a"})
	c.queue(1, protocol.QueueDeclare{Queue: "b"})
	c.publish(1, message{key: "a", body: "x"}, message{key: "a", body: "y"}, message{key: "a", body: "z"},
		message{key: "b", body: "0"}, message{key: "b", body: "1"}, message{key: "b", body: "2"})
	c.send(1, &protocol.BasicQos{PrefetchCount: 3, Global: true})
	expect[*protocol.BasicQosOk](c, 1)
	c.consume(1, protocol.BasicConsume{Queue: "a"})
	for i, body := range []string{"x", "y", "z"} {
		c.wantDelivery(1, body, uint64(i+1), false)
	}
	c.consume(1, protocol.BasicConsume{Queue: "b"})
	for i, body := range []string{"0", "1", "2"} {
		c.count(1, "b") // fails if a delivery comes before its answer
		c.send(1, &protocol.BasicAck{DeliveryTag: uint64(i + 1)})
		c.wantDelivery(1, body, uint64(i+4), false)
	}
}
