package broker_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// withHeaders are the properties of a message with headers.
func withHeaders(headers ...protocol.Field) protocol.PropertyList {
	return protocol.PropertyList{Present: protocol.FlagHeaders, Headers: protocol.Table(headers).Raw()}
}

// reject takes the next message of a queue and rejects it.
func (c *client) reject(channel uint16, queue string) {
	c.t.Helper()
	m, _, ok := c.get(channel, queue, false)
	if !ok {
		c.t.Fatalf("%s is empty", queue)
	}
	c.send(channel, &protocol.BasicReject{DeliveryTag: m.DeliveryTag})
}

// TestADeadLetterIsDelayed by an exchange that delays, as any message is: so people try again later.
func TestADeadLetterIsDelayed(t *testing.T) {
	now := &atomic.Int64{}
	now.Store(1_800_000_000_000)
	b := start(t, func(c *broker.Config) { c.Clock = now.Load })
	c := connect(t, b)
	c.channel(1)
	c.send(1, &protocol.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Arguments: protocol.Table{{Key: "x-delayed-type", Value: "fanout"}}.Raw()})
	expect[*protocol.ExchangeDeclareOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "again"})
	c.send(1, &protocol.QueueBind{Queue: "again", Exchange: "later"})
	expect[*protocol.QueueBindOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "work", Arguments: protocol.Table{{Key: "x-dead-letter-exchange", Value: "later"}}.Raw()})
	c.publish(1, message{key: "work", body: "late", properties: withHeaders(protocol.Field{Key: "x-delay", Value: int32(5000)})},
		message{key: "work", body: "at once"})
	c.reject(1, "work")
	c.reject(1, "work")
	eventually(t, "what has no delay arrives", func() bool { ready, _ := c.count(1, "again"); return ready > 0 })
	if _, body, _ := c.get(1, "again", true); body != "at once" {
		t.Errorf("%q arrives before its time", body)
	}
	advance(t, b, now, 5001)
	eventually(t, "the other arrives in its time", func() bool { _, body, _ := c.get(1, "again", true); return body == "late" })
}

// TestADelayedMessageIsRememberedForItsTime: an exchange that deduplicates is told how long, also by what another one has held back.
func TestADelayedMessageIsRememberedForItsTime(t *testing.T) {
	now := &atomic.Int64{}
	now.Store(1_800_000_000_000)
	b := start(t, func(c *broker.Config) { c.Clock = now.Load })
	c := connect(t, b)
	c.channel(1)
	for _, x := range []protocol.ExchangeDeclare{
		{Exchange: "later", Type: "x-delayed-message", Arguments: protocol.Table{{Key: "x-delayed-type", Value: "fanout"}}.Raw()},
		{Exchange: "once", Type: "x-message-deduplication", Arguments: protocol.Table{{Key: "x-cache-size", Value: int32(100)}}.Raw()},
	} {
		c.send(1, &x)
		expect[*protocol.ExchangeDeclareOk](c, 1)
	}
	c.send(1, &protocol.ExchangeBind{Destination: "once", Source: "later"})
	expect[*protocol.ExchangeBindOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "q"})
	c.send(1, &protocol.QueueBind{Queue: "q", Exchange: "once"})
	expect[*protocol.QueueBindOk](c, 1)
	for _, body := range []string{"first", "second"} {
		c.publish(1, message{exchange: "later", body: body, properties: withHeaders(protocol.Field{Key: "x-delay", Value: int32(1000)},
			protocol.Field{Key: "x-deduplication-header", Value: "k"}, protocol.Field{Key: "x-cache-ttl", Value: int32(5000)})})
		c.count(1, "q")
		advance(t, b, now, 1001)
		eventually(t, body+" arrives", func() bool { _, got, _ := c.get(1, "q", true); return got == body })
		advance(t, b, now, 5001)
	}
}

// TestADeadLetterInAStream is found by readers who filter.
func TestADeadLetterInAStream(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "archive", Durable: true, Arguments: protocol.Table{{Key: "x-queue-type", Value: "stream"}}.Raw()})
	c.queue(1, protocol.QueueDeclare{Queue: "work", Arguments: protocol.Table{
		{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "archive"},
	}.Raw()})
	for _, from := range []string{"north", "south"} {
		c.publish(1, message{key: "work", body: from, properties: withHeaders(protocol.Field{Key: "x-stream-filter-value", Value: from})})
		c.reject(1, "work")
	}
	c.send(1, &protocol.BasicQos{PrefetchCount: 10})
	expect[*protocol.BasicQosOk](c, 1)
	c.consume(1, protocol.BasicConsume{Queue: "archive", Arguments: protocol.Table{
		{Key: "x-stream-offset", Value: "first"}, {Key: "x-stream-filter", Value: "south"},
	}.Raw()})
	if _, body := c.delivery(1); body != "south" {
		t.Errorf("a reader of the south is given %q", body)
	}
}

// TestADeadLetterIsADuplicate for a queue that has its key.
func TestADeadLetterIsADuplicate(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "once", Arguments: protocol.Table{{Key: "x-message-deduplication", Value: true}}.Raw()})
	c.queue(1, protocol.QueueDeclare{Queue: "work", Arguments: protocol.Table{
		{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "once"},
	}.Raw()})
	key := withHeaders(protocol.Field{Key: "x-deduplication-header", Value: "k"})
	for _, body := range []string{"first", "second"} {
		c.publish(1, message{key: "work", body: body, properties: key})
		c.reject(1, "work")
	}
	c.publish(1, message{key: "work", body: "last"})
	c.reject(1, "work")
	eventually(t, "the last arrives", func() bool { ready, _ := c.count(1, "once"); return ready >= 2 })
	if ready, _ := c.count(1, "once"); ready != 2 {
		t.Errorf("%d messages, want the first and the last", ready)
	}
}

// TestLettersOfADeletedQueue that have to arrive, and that nobody takes, are not kept for ever.
func TestLettersOfADeletedQueue(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "work", Durable: true, Arguments: protocol.Table{
		{Key: "x-queue-type", Value: "quorum"}, {Key: "x-overflow", Value: "reject-publish"}, {Key: "x-dead-letter-strategy", Value: "at-least-once"},
		{Key: "x-dead-letter-exchange", Value: "to-be-made"},
	}.Raw()})
	c.publish(1, message{key: "work", body: "m"})
	c.reject(1, "work")
	eventually(t, "it waits for its exchange", func() bool { return b.LettersWait(t.Context()) })
	c.send(1, &protocol.QueueDelete{Queue: "work"})
	expect[*protocol.QueueDeleteOk](c, 1)
	eventually(t, "nothing is left", func() bool { return !b.LettersWait(t.Context()) })
}

// TestALetterThatIsPassedOn by a full queue to its own dead-letter exchange arrives there once, though it has to arrive where it was sent.
func TestALetterThatIsPassedOn(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "last"})
	c.queue(1, protocol.QueueDeclare{Queue: "full", Arguments: protocol.Table{
		{Key: "x-max-length", Value: int32(0)}, {Key: "x-overflow", Value: "reject-publish-dlx"},
		{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "last"},
	}.Raw()})
	c.queue(1, protocol.QueueDeclare{Queue: "work", Durable: true, Arguments: protocol.Table{
		{Key: "x-queue-type", Value: "quorum"}, {Key: "x-overflow", Value: "reject-publish"}, {Key: "x-dead-letter-strategy", Value: "at-least-once"},
		{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "full"},
	}.Raw()})
	c.publish(1, message{key: "work", body: "m"})
	c.reject(1, "work")
	eventually(t, "it arrives", func() bool { ready, _ := c.count(1, "last"); return ready > 0 })
	eventually(t, "nobody brings it again", func() bool { return !b.LettersWait(t.Context()) })
	if ready, _ := c.count(1, "last"); ready != 1 {
		t.Errorf("it has arrived %d times", ready)
	}
}

// TestLettersOfAQueueThatLosesItsExchange go where they were to go when they died, and never back into the queue.
func TestLettersOfAQueueThatLosesItsExchange(t *testing.T) {
	b := start(t)
	_, err := b.Editor().PutPolicy(t.Context(), "/", "letters", false, topology.PolicyWish{Pattern: "^work$", ApplyTo: "queues", Definition: map[string]any{
		"dead-letter-exchange": "late", "dead-letter-strategy": "at-least-once", "overflow": "reject-publish",
	}})
	if err != nil {
		t.Fatal(err)
	}
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "dead"})
	c.queue(1, protocol.QueueDeclare{Queue: "work", Durable: true, Arguments: protocol.Table{{Key: "x-queue-type", Value: "quorum"}}.Raw()})
	c.publish(1, message{key: "work", body: "m"})
	c.reject(1, "work")
	eventually(t, "it waits for its exchange", func() bool { return b.LettersWait(t.Context()) })
	c.send(1, &protocol.ExchangeDeclare{Exchange: "late", Type: "fanout"})
	expect[*protocol.ExchangeDeclareOk](c, 1)
	c.send(1, &protocol.QueueBind{Queue: "dead", Exchange: "late"})
	expect[*protocol.QueueBindOk](c, 1)
	if _, err := b.Editor().DeletePolicy(t.Context(), "/", "letters", false); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it has gone", func() bool { return !b.LettersWait(t.Context()) })
	dead, _ := c.count(1, "dead")
	if work, _ := c.count(1, "work"); dead != 1 || work != 0 {
		t.Errorf("%d messages are in the queue for dead letters, and %d where it died", dead, work)
	}
}

// TestADeadLetterPassesAMemoryOfItsQueuesName: an exchange that remembers is no queue to which the letter would return.
func TestADeadLetterPassesAMemoryOfItsQueuesName(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.send(1, &protocol.ExchangeDeclare{Exchange: "orders", Type: "x-message-deduplication", Arguments: protocol.Table{{Key: "x-cache-size", Value: int32(100)}}.Raw()})
	expect[*protocol.ExchangeDeclareOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "late"})
	c.send(1, &protocol.QueueBind{Queue: "late", Exchange: "orders", RoutingKey: "orders"})
	expect[*protocol.QueueBindOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "orders", Arguments: protocol.Table{
		{Key: "x-message-ttl", Value: int32(0)}, {Key: "x-dead-letter-exchange", Value: "orders"},
	}.Raw()})
	c.publish(1, message{key: "orders", body: "m"})
	eventually(t, "it arrives", func() bool { ready, _ := c.count(1, "late"); return ready == 1 })
}

// TestDeadLettersGoWithTheirVHost: the next one of that name may be somebody else's.
func TestDeadLettersGoWithTheirVHost(t *testing.T) {
	b := start(t)
	enter := func() *client {
		t.Helper()
		_, vhost := b.Editor().PutVHost(t.Context(), "v", nil)
		_, permission := b.Editor().PutPermission(t.Context(), "v", "guest", ".*", ".*", ".*")
		if vhost != nil || permission != nil {
			t.Fatal(vhost, permission)
		}
		how := guest
		how.vhost = "v"
		c := connectAs(t, b, how)
		c.channel(1)
		return c
	}
	c := enter()
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.Table{
		{Key: "x-queue-type", Value: "quorum"}, {Key: "x-overflow", Value: "reject-publish"}, {Key: "x-dead-letter-strategy", Value: "at-least-once"},
		{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "dead"},
	}.Raw()})
	c.publish(1, message{key: "q"})
	c.reject(1, "q")
	eventually(t, "the letter waits for its queue", func() bool { return b.LettersWait(t.Context()) })
	c.count(1, "q")
	if _, err := b.Editor().DeleteVHost(t.Context(), "v"); err != nil {
		t.Fatal(err)
	}
	c = enter()
	c.queue(1, protocol.QueueDeclare{Queue: "dead"})
	eventually(t, "no letter waits", func() bool { return !b.LettersWait(t.Context()) })
	if ready, _ := c.count(1, "dead"); ready != 0 {
		t.Errorf("%d messages of the old vhost are in the new one", ready)
	}
}

// TestALetterThatMustArriveTakesNoMemoryOfAnExchangeForATarget: without a queue behind it, the letter would be gone.
func TestALetterThatMustArriveTakesNoMemoryOfAnExchangeForATarget(t *testing.T) {
	for kind, arguments := range map[string]protocol.Table{
		"x-recent-history":        {{Key: "x-recent-history-length", Value: int32(1)}},
		"x-delayed-message":       {{Key: "x-delayed-type", Value: "fanout"}},
		"x-message-deduplication": {{Key: "x-cache-size", Value: int32(10)}},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			c := connect(t, start(t))
			c.channel(1)
			c.send(1, &protocol.ExchangeDeclare{Exchange: "x", Type: kind, Durable: true, Arguments: arguments.Raw()})
			expect[*protocol.ExchangeDeclareOk](c, 1)
			c.send(1, &protocol.ExchangeBind{Source: "x", Destination: "amq.direct"})
			expect[*protocol.ExchangeBindOk](c, 1)
			c.queue(1, protocol.QueueDeclare{Queue: "dead"})
			c.queue(1, protocol.QueueDeclare{Queue: "work", Durable: true, Arguments: protocol.Table{
				{Key: "x-queue-type", Value: "quorum"}, {Key: "x-overflow", Value: "reject-publish"}, {Key: "x-dead-letter-strategy", Value: "at-least-once"},
				{Key: "x-dead-letter-exchange", Value: "x"},
			}.Raw()})
			bind := func(queue, exchange, key string) {
				c.send(1, &protocol.QueueBind{Queue: queue, Exchange: exchange, RoutingKey: key})
				expect[*protocol.QueueBindOk](c, 1)
			}
			bind("work", "amq.fanout", "")
			bind("dead", "amq.direct", "second")
			for _, key := range []string{"first", "second"} {
				c.publish(1, message{exchange: "amq.fanout", key: key, properties: withHeaders(protocol.Field{Key: "x-delay", Value: int32(1)})})
				c.reject(1, "work")
			}
			eventually(t, "the second arrives", func() bool { ready, _ := c.count(1, "dead"); return ready == 1 })
			bind("dead", "amq.direct", "first")
			eventually(t, "the first arrives", func() bool { ready, _ := c.count(1, "dead"); return ready == 2 })
		})
	}
}

// TestALetterThatMustArriveWaitsIfItsCycleLeavesOnlyAHistory: the queue that is bound does not get it.
func TestALetterThatMustArriveWaitsIfItsCycleLeavesOnlyAHistory(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t))
	c.channel(1)
	c.send(1, &protocol.ExchangeDeclare{Exchange: "x", Type: "x-recent-history", Durable: true})
	expect[*protocol.ExchangeDeclareOk](c, 1)
	c.send(1, &protocol.ExchangeBind{Source: "x", Destination: "amq.direct"})
	expect[*protocol.ExchangeBindOk](c, 1)
	c.queue(1, protocol.QueueDeclare{Queue: "dead"})
	c.queue(1, protocol.QueueDeclare{Queue: "work", Durable: true, Arguments: protocol.Table{
		{Key: "x-queue-type", Value: "quorum"}, {Key: "x-overflow", Value: "reject-publish"}, {Key: "x-dead-letter-strategy", Value: "at-least-once"},
		{Key: "x-dead-letter-exchange", Value: "x"}, {Key: "x-message-ttl", Value: int32(1)},
	}.Raw()})
	bind := func(queue, exchange, key string) {
		c.send(1, &protocol.QueueBind{Queue: queue, Exchange: exchange, RoutingKey: key})
		expect[*protocol.QueueBindOk](c, 1)
	}
	bind("work", "x", "")
	bind("work", "amq.fanout", "")
	bind("dead", "amq.direct", "second")
	c.publish(1, message{exchange: "amq.fanout", key: "first"})
	c.publish(1, message{exchange: "amq.fanout", key: "second"})
	eventually(t, "the second arrives", func() bool { ready, _ := c.count(1, "dead"); return ready == 1 })
	bind("dead", "amq.direct", "first")
	eventually(t, "the first arrives", func() bool { ready, _ := c.count(1, "dead"); return ready == 2 })
}

// TestThousandsOfQueuesDeadLetterAgainAndAgain: the forwarder forgets idle queues when it knows many, and takes each up where it was.
func TestThousandsOfQueuesDeadLetterAgainAndAgain(t *testing.T) {
	const queues, rounds, atOnce = 6000, 2, 200
	c := connect(t, start(t))
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "dead"})
	dying := protocol.Table{{Key: "x-max-length", Value: int32(0)}, {Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "dead"}}
	for i := range queues {
		c.send(1, &protocol.QueueDeclare{Queue: fmt.Sprint(i), Arguments: dying.Raw(), NoWait: true})
		if i%atOnce == 0 {
			c.count(1, "dead") // no step waits for all of them
		}
	}
	c.consume(1, protocol.BasicConsume{Queue: "dead", NoAck: true})
	for first := 0; first < rounds*queues; first += atOnce {
		due := map[string]bool{}
		for i := first; i < first+atOnce; i++ {
			c.publish(1, message{key: fmt.Sprint(i % queues), body: fmt.Sprint(i)})
			due[fmt.Sprint(i)] = true
		}
		for len(due) > 0 {
			_, body := c.delivery(1)
			if !due[body] {
				t.Fatalf("letter %s arrives again, among those from %d on", body, first)
			}
			delete(due, body)
		}
	}
}
