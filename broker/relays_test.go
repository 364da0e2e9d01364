package broker_test

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/protocol"
)

// onceAndLater starts a broker whose clock stands. It has an exchange "once" that remembers keys for 5 s, an exchange "later" that delays, and
// a queue "q" that is bound to one of them.
func onceAndLater(t *testing.T, bound string) (c *client, pass func(ms int64)) {
	t.Helper()
	now := &atomic.Int64{}
	now.Store(1_800_000_000_000)
	b := start(t, func(c *broker.Config) { c.Clock = now.Load })
	return declareRelays(t, b, bound), func(ms int64) { advance(t, b, now, ms) }
}

// declareRelays declares what onceAndLater has.
func declareRelays(t *testing.T, b *broker.Broker, bound string) *client {
	t.Helper()
	c := connect(t, b)
	c.channel(1)
	cache := protocol.Table{{Key: "x-cache-size", Value: int32(100)}, {Key: "x-cache-ttl", Value: int32(5000)}}
	for _, x := range []protocol.ExchangeDeclare{
		{Exchange: "later", Type: "x-delayed-message", Arguments: protocol.Table{{Key: "x-delayed-type", Value: "fanout"}}.Raw()},
		{Exchange: "once", Type: "x-message-deduplication", Arguments: cache.Raw()},
	} {
		c.send(1, &x)
		expect[*protocol.ExchangeDeclareOk](c, 1)
	}
	c.queue(1, protocol.QueueDeclare{Queue: "q"})
	c.send(1, &protocol.QueueBind{Queue: "q", Exchange: bound})
	expect[*protocol.QueueBindOk](c, 1)
	return c
}

// arrivals publishes messages to "once", and gives the bodies that reach "q" before a last one that has no headers.
func (c *client) arrivals(messages ...message) (bodies string) {
	c.t.Helper()
	c.publish(1, append(messages, message{exchange: "once", body: "end"})...)
	eventually(c.t, "the last arrives", func() bool {
		_, body, _ := c.get(1, "q", true)
		if body != "end" {
			bodies += body
		}
		return body == "end"
	})
	return bodies
}

// keyed is a message for "once" with the key k and a delay.
func keyed(body string, delayMs int32) message {
	headers := withHeaders(protocol.Field{Key: "x-delay", Value: delayMs}, protocol.Field{Key: "x-deduplication-header", Value: "k"})
	return message{exchange: "once", body: body, properties: headers}
}

// TestADeduplicatedMessageIsDelayed by the exchange behind the one that deduplicates.
func TestADeduplicatedMessageIsDelayed(t *testing.T) {
	c, pass := onceAndLater(t, "later")
	c.send(1, &protocol.ExchangeBind{Destination: "later", Source: "once"})
	expect[*protocol.ExchangeBindOk](c, 1)
	if got := c.arrivals(keyed("a", 1000)); got != "" {
		t.Fatalf("%q arrives before its time", got)
	}
	pass(1001)
	eventually(t, "it arrives in its time", func() bool { _, body, _ := c.get(1, "q", true); return body == "a" })
}

// TestADelayDoesNotSayHowLongAKeyIsRemembered, be it shorter or longer than what the exchange says.
func TestADelayDoesNotSayHowLongAKeyIsRemembered(t *testing.T) {
	for _, delayMs := range []int32{1000, 60_000} {
		c, pass := onceAndLater(t, "once")
		got := c.arrivals(keyed("a", delayMs))
		pass(2000)
		got += c.arrivals(keyed("b", delayMs))
		pass(4000)
		if got += c.arrivals(keyed("c", delayMs)); got != "ac" {
			t.Errorf("with a delay of %d ms %q arrive, want a and c", delayMs, got)
		}
	}
}

// TestADelayBesideADeduplicationIsNotTheTimeOfTheKey when one message reaches both exchanges.
func TestADelayBesideADeduplicationIsNotTheTimeOfTheKey(t *testing.T) {
	for _, delayMs := range []int32{1000, 60_000} {
		c, pass := onceAndLater(t, "once")
		for _, to := range []string{"once", "later"} {
			c.send(1, &protocol.ExchangeBind{Destination: to, Source: "amq.fanout"})
			expect[*protocol.ExchangeBindOk](c, 1)
		}
		got := ""
		for i, body := range []string{"a", "b", "c"} {
			pass(int64(i) * 2000)
			m := keyed(body, delayMs)
			m.exchange = "amq.fanout"
			got += c.arrivals(m)
		}
		if got != "ac" {
			t.Errorf("with a delay of %d ms %q arrive, want a and c", delayMs, got)
		}
	}
}

func TestKeysAreRememberedForTheLongestTime(t *testing.T) {
	c := connect(t, start(t))
	c.channel(1)
	cache := protocol.Table{{Key: "x-cache-size", Value: int32(100)}, {Key: "x-cache-ttl", Value: int64(math.MaxInt64)}}
	c.send(1, &protocol.ExchangeDeclare{Exchange: "once", Type: "x-message-deduplication", Arguments: cache.Raw()})
	expect[*protocol.ExchangeDeclareOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "q"})
	c.send(1, &protocol.QueueBind{Queue: "q", Exchange: "once"})
	expect[*protocol.QueueBindOk](c, 1)
	if got := c.arrivals(keyed("a", 0), keyed("b", 0)); got != "a" {
		t.Errorf("%q arrive", got)
	}
}

// TestADeduplicatedMessageWaitsForAFullQueue, and other queues get it once.
func TestADeduplicatedMessageWaitsForAFullQueue(t *testing.T) {
	c, _ := onceAndLater(t, "once")
	limit := protocol.Table{{Key: "x-max-length", Value: int32(1)}, {Key: "x-overflow", Value: "reject-publish"}}
	c.queue(1, protocol.QueueDeclare{Queue: "full", Arguments: limit.Raw()})
	c.send(1, &protocol.QueueBind{Queue: "full", Exchange: "once"})
	expect[*protocol.QueueBindOk](c, 1)
	if got := c.arrivals(keyed("a", 0)); got != "a" {
		t.Fatalf("the queue with room gets %q", got)
	}
	for _, wanted := range []string{"a", "end"} {
		eventually(t, wanted+" arrives", func() bool { _, body, _ := c.get(1, "full", true); return body == wanted })
	}
	if ready, _ := c.count(1, "q"); ready != 0 {
		t.Errorf("the queue with room has %d messages again", ready)
	}
}

// TestAMessageWithoutAKeyGoesRoundOnce in a cycle of exchanges that deduplicate, as one with a key does.
func TestAMessageWithoutAKeyGoesRoundOnce(t *testing.T) {
	c, _ := onceAndLater(t, "once")
	for name, alternate := range map[string]string{"second": "nowhere", "third": "once"} {
		arguments := protocol.Table{{Key: "x-cache-size", Value: int32(100)}, {Key: "alternate-exchange", Value: alternate}}
		c.send(1, &protocol.ExchangeDeclare{Exchange: name, Type: "x-message-deduplication", Arguments: arguments.Raw()})
		expect[*protocol.ExchangeDeclareOk](c, 1)
	}
	for source, destination := range map[string]string{"once": "second", "second": "third"} {
		c.send(1, &protocol.ExchangeBind{Source: source, Destination: destination})
		expect[*protocol.ExchangeBindOk](c, 1)
	}
	got := c.arrivals(message{exchange: "once", body: "a"}, keyed("k", 0))
	for range 20 { // time for what goes round to come back
		got += c.arrivals()
	}
	if got != "ak" {
		t.Errorf("%q arrives", got)
	}
}

// TestDeduplicatedMessagesPassBeforeTheirWayGoes, also those that were not confirmed yet when it was asked for.
func TestDeduplicatedMessagesPassBeforeTheirWayGoes(t *testing.T) {
	const count = 3000 // more than are forwarded at a time
	for name, removal := range map[string]struct {
		ask    protocol.Method
		answer protocol.Method
	}{
		"the exchange":        {&protocol.ExchangeDelete{Exchange: "once"}, &protocol.ExchangeDeleteOk{}},
		"its binding":         {&protocol.ExchangeUnbind{Source: "once", Destination: "second"}, &protocol.ExchangeUnbindOk{}},
		"an exchange further": {&protocol.ExchangeDelete{Exchange: "later"}, &protocol.ExchangeDeleteOk{}},
		"a binding further":   {&protocol.QueueUnbind{Exchange: "later", Queue: "q"}, &protocol.QueueUnbindOk{}},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := onceAndLater(t, "later")
			arguments := protocol.Table{{Key: "x-cache-size", Value: int32(100)}, {Key: "alternate-exchange", Value: "later"}}
			c.send(1, &protocol.ExchangeDeclare{Exchange: "second", Type: "x-message-deduplication", Arguments: arguments.Raw()})
			expect[*protocol.ExchangeDeclareOk](c, 1)
			c.send(1, &protocol.ExchangeBind{Source: "once", Destination: "second"})
			expect[*protocol.ExchangeBindOk](c, 1)
			c.publish(1, slices.Repeat([]message{{exchange: "once", body: "m"}}, count)...)
			c.send(1, removal.ask)
			c.until(removal.answer.ID())
			eventually(t, "all arrive", func() bool { ready, _ := c.count(1, "q"); return ready == count })
		})
	}
}

// TestADeadLetterDoesNotCircleThroughADeduplicatingExchange: it is not given back to the queue that has pushed it out, and others get it once.
func TestADeadLetterDoesNotCircleThroughADeduplicatingExchange(t *testing.T) {
	c, _ := onceAndLater(t, "once")
	arguments := protocol.Table{{Key: "x-max-length", Value: int32(1)}, {Key: "x-dead-letter-exchange", Value: "once"}}
	c.queue(1, protocol.QueueDeclare{Queue: "short", Arguments: arguments.Raw()})
	c.bind(1, "once", "short")
	c.publish(1, message{key: "short", body: "a"}, message{key: "short", body: "b"})
	eventually(t, "the dead letter arrives", func() bool { ready, _ := c.count(1, "q"); return ready > 0 })
	c.send(1, &protocol.QueueUnbind{Queue: "short", Exchange: "once"})
	expect[*protocol.QueueUnbindOk](c, 1)
	if got := c.arrivals(); got != "a" {
		t.Errorf("the other queue gets %q", got)
	}
	if _, body, _ := c.get(1, "short", true); body != "b" {
		t.Errorf("the queue of the cycle has %q", body)
	}
}

// jammed gives a client whose exchange "once" holds messages for a queue "full", which has room for one.
func jammed(t *testing.T, b *broker.Broker, count int) *client {
	t.Helper()
	c := declareRelays(t, b, "later")
	c.full(1, "full", 1, true)
	c.bind(1, "once", "full")
	c.publish(1, slices.Repeat([]message{{exchange: "once", body: "m"}}, count)...)
	return c
}

// TestWhoUnbindsGoesOnConsuming and so makes the room that the messages before the unbinding need.
func TestWhoUnbindsGoesOnConsuming(t *testing.T) {
	const count = 4
	for name, unbinding := range map[string]uint16{"on the same channel": 1, "on another": 2} {
		t.Run(name, func(t *testing.T) {
			c := jammed(t, start(t), count)
			c.channel(2)
			c.send(1, &protocol.BasicQos{PrefetchCount: 1})
			expect[*protocol.BasicQosOk](c, 1)
			c.consume(1, protocol.BasicConsume{Queue: "full"})
			c.wantDelivery(1, "m", 1, false)
			c.send(unbinding, &protocol.QueueUnbind{Exchange: "once", Queue: "full"})
			for tag := uint64(1); tag < count-1; tag++ {
				c.send(1, &protocol.BasicAck{DeliveryTag: tag})
				c.wantDelivery(1, "m", tag+1, false)
			}
			expect[*protocol.QueueUnbindOk](c, unbinding)
			c.send(1, &protocol.BasicAck{DeliveryTag: count - 1})
			c.wantDelivery(1, "m", count, false)
		})
	}
}

// TestWhatRemovesNothingWaitsForNoMessage though the exchange makes no progress.
func TestWhatRemovesNothingWaitsForNoMessage(t *testing.T) {
	c := jammed(t, start(t), 3)
	c.patience = 4 * time.Second // less than such an exchange is waited for
	c.send(1, &protocol.QueueUnbind{Exchange: "once", Queue: "q"})
	expect[*protocol.QueueUnbindOk](c, 1)
	c.send(1, &protocol.ExchangeDelete{Exchange: "once", IfUnused: true})
	expect[*protocol.ChannelClose](c, 1)
}

// TestARemovalWithoutAnAnswerIsMadeBeforeTheConnectionCloses also if it had to wait.
func TestARemovalWithoutAnAnswerIsMadeBeforeTheConnectionCloses(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	cache := protocol.Table{{Key: "x-cache-size", Value: int32(100)}}
	c.send(1, &protocol.ExchangeDeclare{Exchange: "once", Type: "x-message-deduplication", Arguments: cache.Raw(), NoWait: true})
	c.publish(1, message{exchange: "once"})
	c.send(1, &protocol.ExchangeDelete{Exchange: "once", NoWait: true})
	c.close()
	c = connect(t, b)
	c.channel(1)
	c.send(1, &protocol.ExchangeDeclare{Exchange: "once", Passive: true})
	expect[*protocol.ChannelClose](c, 1)
}

// TestAStopRemovesNoBindingThatMessagesWaitFor: they need it after the next start.
func TestAStopRemovesNoBindingThatMessagesWaitFor(t *testing.T) {
	b := start(t)
	c := jammed(t, b, 3)
	c.channel(2)
	c.send(1, &protocol.QueueUnbind{Exchange: "once", Queue: "full"})
	c.quiet(2)
	b.BeginStop()
	expect[*protocol.ConnectionClose](c, 0)
	c.send(0, &protocol.ConnectionCloseOk{})
	if b.Editor().Catalog().VHost("/").Exchange("once").Unbound() {
		t.Error("the binding is gone")
	}
}

// TestARequestThatIsGivenUpRemovesNoBindingThatMessagesWaitFor: its client has a timeout.
func TestARequestThatIsGivenUpRemovesNoBindingThatMessagesWaitFor(t *testing.T) {
	b := start(t)
	jammed(t, b, 3).quiet(1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if e := b.Editor(); e.WaitUntilRouted(ctx, e.Catalog().PassingExchange("/", "once", false)) == nil {
		t.Error("the exchange may be deleted")
	}
}

// TestARetryForAFullQueueIsNotForTheOthers, however many messages have passed since. Each of those leaves a gap in what "other" remembers.
func TestARetryForAFullQueueIsNotForTheOthers(t *testing.T) {
	const held, passing = 5, 4200
	b := start(t)
	c := declareRelays(t, b, "later")
	c.send(1, &protocol.ExchangeBind{Source: "once", Destination: "amq.direct"})
	expect[*protocol.ExchangeBindOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "full", Arguments: protocol.Table{{Key: "x-max-length", Value: int32(1)}, {Key: "x-overflow", Value: "reject-publish"}}.Raw()})
	c.queue(1, protocol.QueueDeclare{Queue: "other"})
	for _, binding := range [][2]string{{"full", "a"}, {"other", "a"}, {"other", "b"}, {"q", "c"}} {
		c.send(1, &protocol.QueueBind{Queue: binding[0], Exchange: "amq.direct", RoutingKey: binding[1]})
		expect[*protocol.QueueBindOk](c, 1)
	}
	holds := func(name string, n uint32) func() bool {
		return func() bool { ready, _ := c.count(1, name); return ready >= n }
	}
	publish := func(key string, n int) {
		c.publish(1, slices.Repeat([]message{{exchange: "once", key: key, body: key}, {exchange: "once", key: "c"}}, n)...)
	}
	takeOne := func() { eventually(t, "one is retried", func() bool { _, _, ok := c.get(1, "full", true); return ok }) }
	publish("a", held)
	takeOne()
	takeOne() // so all have been retried
	publish("b", passing)
	eventually(t, "all have passed", holds("q", held+passing))
	for range held - 2 {
		takeOne()
	}
	if ready, _ := c.count(1, "other"); ready != held+passing {
		t.Errorf("the other queue has %d messages, want %d", ready, held+passing)
	}
}

// TestEveryHiddenKeyRoutesADeadLetter, also beyond the 255 that the short form of a record holds.
func TestEveryHiddenKeyRoutesADeadLetter(t *testing.T) {
	c := connect(t, start(t))
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "from", Arguments: protocol.Table{{Key: "x-message-ttl", Value: int32(0)}, {Key: "x-dead-letter-exchange", Value: "amq.direct"}}.Raw()})
	c.queue(1, protocol.QueueDeclare{Queue: "to"})
	c.send(1, &protocol.QueueBind{Queue: "to", Exchange: "amq.direct", RoutingKey: "last"})
	expect[*protocol.QueueBindOk](c, 1)
	keys := protocol.ArrayOf(append(slices.Repeat([]string{"none"}, 299), "last"))
	c.publish(1, message{key: "from", properties: withHeaders(protocol.Field{Key: "BCC", Value: keys})})
	eventually(t, "it arrives", func() bool { _, _, ok := c.get(1, "to", true); return ok })
}

// TestRecentHistoryIsReplayedToAnExchange, which routes it by its own bindings. RabbitMQ 4.2 fails at such a binding.
func TestRecentHistoryIsReplayedToAnExchange(t *testing.T) {
	c := connect(t, start(t))
	c.channel(1)
	c.send(1, &protocol.ExchangeDeclare{Exchange: "history", Type: "x-recent-history"})
	expect[*protocol.ExchangeDeclareOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "q"})
	c.send(1, &protocol.QueueBind{Queue: "q", Exchange: "amq.direct", RoutingKey: "wanted"})
	expect[*protocol.QueueBindOk](c, 1)
	c.publish(1, message{exchange: "history", key: "wanted", body: "0"}, message{exchange: "history", key: "other", body: "1"},
		message{exchange: "history", key: "wanted", body: "2"})
	c.send(1, &protocol.ExchangeBind{Destination: "amq.direct", Source: "history"})
	expect[*protocol.ExchangeBindOk](c, 1)
	c.consume(1, protocol.BasicConsume{Queue: "q", NoAck: true})
	c.wantDelivery(1, "0", 1, false)
	c.wantDelivery(1, "2", 2, false)
}
