package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// loops are what applications do for months on one connection. Each leaves the queue q empty, and channel 1 open.
var loops = map[string]func(c *client, i int){
	"get and ack": func(c *client, _ int) {
		c.send(1, &protocol.BasicAck{DeliveryTag: c.roundTrip(1, false)})
	},
	"get and reject": func(c *client, _ int) {
		c.send(1, &protocol.BasicReject{DeliveryTag: c.roundTrip(1, false)})
	},
	"get and requeue": func(c *client, _ int) {
		c.send(1, &protocol.BasicNack{DeliveryTag: c.roundTrip(1, false), Requeue: true})
		c.get(1, "q", true)
	},
	"get and recover": func(c *client, _ int) {
		c.roundTrip(1, false)
		c.send(1, &protocol.BasicRecover{Requeue: true})
		expect[*protocol.BasicRecoverOk](c, 1)
		c.get(1, "q", true)
	},
	"get without ack": func(c *client, _ int) { c.roundTrip(1, true) },
	"get in a transaction": func(c *client, i int) {
		if i == 0 {
			c.transacting(2)
		}
		c.publish(1, message{key: "q"})
		c.count(1, "q")
		got, _, _ := c.get(2, "q", false)
		c.send(2, &protocol.BasicAck{DeliveryTag: got.DeliveryTag})
		c.commit(2)
	},
	"a consumer for each message": func(c *client, _ int) {
		tag := c.consume(1, protocol.BasicConsume{Queue: "q"})
		c.publish(1, message{key: "q"})
		got, _ := c.delivery(1)
		c.cancel(1, tag)
		c.send(1, &protocol.BasicAck{DeliveryTag: got.DeliveryTag})
	},
	"a channel for each message": func(c *client, _ int) {
		c.confirming(2)
		c.publish(2, message{key: "q"})
		c.confirms(2, 1, 1)
		c.get(2, "q", true)
		c.send(2, &protocol.ChannelClose{})
		expect[*protocol.ChannelCloseOk](c, 2)
	},
	"a reply queue for each call": func(c *client, _ int) {
		name := c.queue(1, protocol.QueueDeclare{Exclusive: true, AutoDelete: true}).Queue
		c.bind(1, "amq.fanout", name)
		c.cancel(1, c.consume(1, protocol.BasicConsume{Queue: name}))
	},
}

// roundTrip publishes a message to q and gets it. It returns the delivery tag.
func (c *client) roundTrip(channel uint16, noAck bool) uint64 {
	c.t.Helper()
	c.publish(channel, message{key: "q"})
	got, _, ok := c.get(channel, "q", noAck)
	if !ok {
		c.t.Fatal("the message is not there")
	}
	return got.DeliveryTag
}

func (c *client) cancel(channel uint16, tag string) {
	c.t.Helper()
	c.send(channel, &protocol.BasicCancel{ConsumerTag: tag})
	expect[*protocol.BasicCancelOk](c, channel)
}

// BenchmarkWhatALoopLeavesBehind reports the heap that each round adds. The store's buffers fill and empty, so it takes many rounds to tell.
func BenchmarkWhatALoopLeavesBehind(b *testing.B) {
	for name, round := range loops {
		b.Run(name, func(b *testing.B) {
			c := connect(b, start(b))
			c.channel(1)
			c.queue(1, protocol.QueueDeclare{Queue: "q", Exclusive: true})
			before, _ := held()
			i := 0
			for ; b.Loop(); i++ {
				round(c, i)
			}
			after, _ := held()
			b.ReportMetric(float64(after-before)/float64(i), "heap-B/round")
		})
	}
}

func TestCountersOfDeletedExchangesGoWithoutTheHTTPAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, func(c *broker.Config) { c.NoClients = true })
		by := topology.Unlimited("test")
		ok(t, b.Editor().DeclareExchange(t.Context(), topology.ExchangeDeclaration{VHost: "/", Name: "x", Type: "fanout"}, by, nil))
		_ = b.SendMessage(t.Context(), broker.Message{Exchange: "x"}) // it is unroutable
		synctest.Wait()
		before := b.CountedExchanges()
		ok(t, b.Editor().DeleteExchange(t.Context(), "/", "x", false, by, nil))
		time.Sleep(time.Minute)
		if after := b.CountedExchanges(); before != 1 || after != 0 {
			t.Errorf("%d before, %d after", before, after)
		}
	})
}
