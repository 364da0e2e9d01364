package compat

import (
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestMaxLengthDropsTheOldest(t *testing.T) {
	t.Parallel()
	c := connect(t)
	q := c.queue(amqp.Table{"x-max-length": 3})
	c.fill(q, numbered(10)...)
	equal(t, "left", c.drain(q), []string{"7", "8", "9"})
}

func TestMaxLengthCountsWhatIsReady(t *testing.T) {
	t.Parallel()
	c := connect(t)
	q := c.queue(amqp.Table{"x-max-length": 2})
	c.fill(q, "a", "b")
	c.get(q)
	c.get(q)
	c.fill(q, "c", "d")
	messages, _ := c.counts(q)
	equal(t, "ready beside two unacknowledged", messages, 2)
	c.fill(q, "e")
	equal(t, "left", c.drain(q), []string{"d", "e"})
}

func TestMaxLengthBytes(t *testing.T) {
	t.Parallel()
	c := connect(t)
	q := c.queue(amqp.Table{"x-max-length-bytes": 1000})
	bodies := []string{strings.Repeat("a", 400), strings.Repeat("b", 400), strings.Repeat("c", 400)}
	c.fill(q, bodies...)
	equal(t, "left", c.drain(q), bodies[1:])
}

func TestRejectPublishRefuses(t *testing.T) {
	t.Parallel()
	c := connect(t)
	q := c.queue(amqp.Table{"x-max-length": 2, "x-overflow": "reject-publish"})
	c.must(c.Confirm(false), "confirm.select")
	for i, want := range []bool{true, true, false, false} {
		equal(t, "confirmed", c.confirm("", q, amqp.Publishing{Body: []byte(numbered(4)[i])}), want)
	}
	other := c.channel()
	d := other.get(q)
	equal(t, "the oldest stays", string(d.Body), "0")
	c.must(d.Ack(false), "basic.ack")
	equal(t, "confirmed when there is room", c.confirm("", q, amqp.Publishing{Body: []byte("4")}), true)
	equal(t, "left", c.drain(q), []string{"1", "4"})
}

func TestRejectPublishOfOneQueueRefusesTheMessage(t *testing.T) {
	t.Parallel()
	c := connect(t)
	x := c.exchange("fanout", nil)
	full, open := c.queue(amqp.Table{"x-max-length": 0, "x-overflow": "reject-publish"}), c.boundQueue(x, "")
	c.bind(full, "", x, nil)
	c.must(c.Confirm(false), "confirm.select")
	equal(t, "confirmed", c.confirm(x, "", amqp.Publishing{Body: []byte("m")}), false)
	c.waitReady(open, 1)
}

func TestRejectPublishWithoutConfirmsDropsSilently(t *testing.T) {
	t.Parallel()
	c := connect(t)
	q := c.queue(amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish"})
	for _, body := range numbered(3) {
		c.publish("", q, body)
	}
	// A declaration is answered after the publishes before it on its channel.
	c.exclusiveQueue()
	c.waitReady(q, 1)
	equal(t, "left", c.drain(q), []string{"0"})
}

func TestRejectPublishDeadLetters(t *testing.T) {
	t.Parallel()
	c := connect(t)
	source, dead, _ := c.deadLettering(amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish-dlx"})
	c.must(c.Confirm(false), "confirm.select")
	equal(t, "first", c.confirm("", source, amqp.Publishing{Body: []byte("kept")}), true)
	equal(t, "second", c.confirm("", source, amqp.Publishing{Body: []byte("refused")}), false)
	d := c.get(dead)
	equal(t, "body", string(d.Body), "refused")
	c.wantDeath(c.deaths(d)[0], 1, "maxlen", source, "", source)
	equal(t, "left", c.drain(source), []string{"kept"})
}

func TestRejectPublishInATransaction(t *testing.T) {
	t.Parallel()
	c := connect(t)
	q := c.queue(amqp.Table{"x-max-length": 0, "x-overflow": "reject-publish"})
	ch := c.channel()
	ch.must(ch.Tx(), "tx.select")
	ch.publish("", q, "m")
	wantRefusal(t, ch.TxCommit(), amqp.PreconditionFailed, "partial tx completion")
}

// holdBeyondTheLimit gives six messages of a queue with a limit of two to the workers' channels in turn, and returns a consumer that has room for all.
func (c *client) holdBeyondTheLimit(workers ...*client) (held []amqp.Delivery, other <-chan amqp.Delivery) {
	c.t.Helper()
	q := c.queue(amqp.Table{"x-max-length": 2})
	var deliveries []<-chan amqp.Delivery
	for _, w := range workers {
		w.prefetch(6 / len(workers))
		deliveries = append(deliveries, w.consume(q))
	}
	c.fill(q, numbered(6)...)
	for i := range 6 {
		held = append(held, c.next(deliveries[i%len(workers)]))
	}
	return held, c.consumeWith(q, "", true, amqp.Table{"x-priority": 1})
}

// Each is delivered again before the next comes back, so the queue is never too long.
func TestMaxLengthDropsNoMessageThatIsRequeuedByItself(t *testing.T) {
	t.Parallel()
	c := connect(t)
	for name, requeue := range map[string]func(amqp.Delivery) error{
		"nack":   func(d amqp.Delivery) error { return d.Nack(false, true) },
		"reject": func(d amqp.Delivery) error { return d.Reject(true) },
	} {
		worker, socket := connectCorked(t)
		held, other := c.holdBeyondTheLimit(worker)
		socket.corkMany(len(held))
		for _, d := range held {
			c.must(requeue(d), "basic.%s", name)
		}
		equal(t, name, c.nextBodies(other, 6), numbered(6))
	}
}

func TestMaxLengthDropsWhatOneChannelRequeuesAtOnce(t *testing.T) {
	t.Parallel()
	c := connect(t)
	for name, requeue := range map[string]func(*client) error{
		"basic.nack":       func(w *client) error { return w.Nack(6, true, true) },
		"connection.close": func(w *client) error { return w.conn.Close() },
	} {
		worker := connect(t)
		_, other := c.holdBeyondTheLimit(worker)
		c.must(requeue(worker), "%s", name)
		equal(t, name, c.nextBodies(other, 2), []string{"4", "5"})
	}
}

// No channel holds more than the limit.
func TestMaxLengthDropsNothingWhenAConnectionWithManyChannelsEnds(t *testing.T) {
	t.Parallel()
	c := connect(t)
	worker, socket := connectCorked(t)
	var channels []*client
	for range 6 {
		channels = append(channels, worker.channel())
	}
	_, other := c.holdBeyondTheLimit(channels...)
	c.must(socket.Close(), "closing the socket")
	equal(t, "delivered again", slices.Sorted(slices.Values(c.nextBodies(other, 6))), numbered(6))
}

// roomOrNothing has the ways to keep a message only if a consumer has room for it, or if it is the only one that waits.
var roomOrNothing = map[string]struct {
	arguments  amqp.Table
	expiration string
	holds      int
}{
	"drop-head":         {arguments: amqp.Table{"x-max-length": 1}, holds: 1},
	"reject-publish":    {arguments: amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish"}, holds: 1},
	"the queue's TTL":   {arguments: amqp.Table{"x-message-ttl": 0}},
	"the message's TTL": {expiration: "0"},
}

func TestAnAckMakesRoomForThePublishBehindIt(t *testing.T) {
	t.Parallel()
	for name, way := range roomOrNothing {
		c, socket := connectCorked(t)
		q := c.queue(way.arguments)
		c.prefetch(1)
		deliveries := c.consume(q)
		bodies := numbered(20)
		c.fill(q, bodies[:1+way.holds]...)
		for i, body := range bodies[1+way.holds:] {
			d := c.next(deliveries)
			equal(t, name, string(d.Body), bodies[i])
			socket.cork()
			c.must(d.Ack(false), "basic.ack")
			c.send("", q, amqp.Publishing{Body: []byte(body), Expiration: way.expiration})
		}
	}
}

// RabbitMQ hands 200 messages to a channel, whatever their size, before it waits for the socket.
func TestAConsumerHasRoomForABurstOfLargeMessages(t *testing.T) {
	t.Parallel()
	const count = 100
	for name, way := range roomOrNothing {
		for _, prefetch := range []int{count, 0} {
			if prefetch == 0 && way.expiration != "" { // a known difference: nothing tells of it beforehand
				continue
			}
			c, publisher := connect(t), connect(t)
			q := c.queue(way.arguments)
			c.prefetch(prefetch)
			deliveries := c.consume(q)
			publisher.must(publisher.Tx(), "tx.select")
			for _, id := range numbered(count) {
				publisher.send("", q, amqp.Publishing{MessageId: id, Body: make([]byte, 50_000), Expiration: way.expiration})
			}
			publisher.must(publisher.TxCommit(), "tx.commit with %s", name)
			for _, id := range numbered(count) {
				equal(t, name, c.next(deliveries).MessageId, id)
			}
		}
	}
}
