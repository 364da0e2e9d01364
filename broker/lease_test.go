package broker_test

import (
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/protocol"
)

// TestAQueueThatIsDeclaredAgainIsUsed, and so is one that is asked for: it does not expire, with its messages.
func TestAQueueThatIsDeclaredAgainIsUsed(t *testing.T) {
	now := &atomic.Int64{}
	now.Store(1_800_000_000_000)
	b := start(t, func(c *broker.Config) { c.Clock = now.Load })
	c := connect(t, b)
	c.channel(1)
	declare := protocol.QueueDeclare{Queue: "q", Arguments: protocol.Table{{Key: "x-expires", Value: int32(1000)}}.Raw()}
	c.queue(1, declare)
	c.send(1, &protocol.ConfirmSelect{})
	expect[*protocol.ConfirmSelectOk](c, 1)
	publish := func() { // which is no use of the queue. With its confirm, all commands before it have their time in the log
		c.publish(1, message{key: "q", body: "m"})
		expect[*protocol.BasicAck](c, 1)
	}
	publish()
	passes := func(ms int64) { advance(t, b, now, ms) }
	for range 3 {
		passes(600)
		c.queue(1, declare)
		passes(600)
		c.queue(1, protocol.QueueDeclare{Queue: "q", Passive: true})
		passes(600)
		silent := declare
		silent.NoWait = true
		c.send(1, &silent)
		for range 2 { // when the second is answered, the command is on its way to the log
			c.send(1, &protocol.BasicQos{})
			expect[*protocol.BasicQosOk](c, 1)
		}
		publish()
	}
	passes(600)
	if ready := c.queue(1, declare).MessageCount; ready != 4 {
		t.Errorf("the queue has %d messages", ready)
	}
	passes(1001)
	eventually(t, "nobody uses it, and it goes", func() bool { return b.Editor().Catalog().VHost("/").Queue("q") == nil })
}

// TestAQueueDoesNotExpireWhileTheBrokerStops, which waits for clients that do not answer: nobody could use the queue.
func TestAQueueDoesNotExpireWhileTheBrokerStops(t *testing.T) {
	now := &atomic.Int64{}
	now.Store(1_800_000_000_000)
	b := start(t, func(c *broker.Config) { c.Clock = now.Load })
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.Table{{Key: "x-expires", Value: int32(60_000)}}.Raw()})
	closed := make(chan error)
	go func() { closed <- b.Close() }()
	expect[*protocol.ConnectionClose](c, 0)
	for range 20 {
		advance(t, b, now, 60_000)
	}
	c.send(0, &protocol.ConnectionCloseOk{})
	if err := <-closed; err != nil || b.Editor().Catalog().VHost("/").Queue("q") == nil {
		t.Errorf("the queue is gone, or: %v", err)
	}
}

// advance moves a broker's clock.
func advance(t *testing.T, b *broker.Broker, now *atomic.Int64, ms int64) {
	t.Helper()
	if err := b.AwaitApplied(t.Context()); err != nil {
		t.Fatal(err)
	}
	now.Add(ms)
	b.Tick()
}
