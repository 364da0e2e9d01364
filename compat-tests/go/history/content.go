package main

import (
	"bytes"
	"math/rand/v2"

	amqp "github.com/rabbitmq/amqp091-go"
)

// octets are the bytes that bodies are cut from.
var octets = func() []byte {
	all := make([]byte, 12<<20)
	r := rand.NewChaCha8([32]byte{7})
	_, _ = r.Read(all) // it never fails
	return all
}()

// size returns the length of a message's body: mostly small, occasionally up to 10 MB.
func (c *loadRun) size(n uint64) int {
	r := rand.New(rand.NewPCG(c.seed, n))
	switch {
	case c.small || r.IntN(100) > 0:
		return 1 + r.IntN(2000)
	case r.IntN(30) > 0:
		return 1 + r.IntN(200_000)
	}
	return 1 + r.IntN(10_000_000)
}

func (c *loadRun) body(n uint64) []byte {
	from := int(n * 7919 % (1 << 20))
	return octets[from : from+c.size(n)]
}

// message returns the message with this number.
func (c *loadRun) message(n uint64) amqp.Publishing {
	m := amqp.Publishing{
		DeliveryMode: amqp.Persistent, MessageId: c.name, ContentType: "application/octet-stream", Body: c.body(n),
		Headers: amqp.Table{"n": int64(n), "text": "čau", "list": []any{int32(1), "two"}},
	}
	if c.consume == fromOffsets {
		delete(m.Headers, "list") // a stream keeps only plain values, as in RabbitMQ
	}
	if c.priority {
		m.Priority = uint8(n % priorities)
	}
	if c.delay > 0 {
		m.Headers["x-delay"] = c.delay
	}
	if c.publish == numbered {
		m.Headers["x-producer-seq"] = int64(n)
	}
	if c.publish == keyed {
		m.Headers["x-deduplication-header"] = int64(n)
	}
	return m
}

// read checks the content of a delivery, and returns it with its number; 0 if it has none.
func (c *loadRun) read(queue int, d *amqp.Delivery) arrival {
	a := arrival{queue: queue, flag: d.Redelivered}
	n, _ := d.Headers["n"].(int64)
	if n <= 0 || d.MessageId != c.name {
		return a
	}
	a.n = uint64(n)
	if c.priority {
		a.rank = int(min(d.Priority, priorities-1))
	}
	list, _ := d.Headers["list"].([]any)
	whole := len(list) == 2 && list[1] == "two" || c.consume == fromOffsets
	if !bytes.Equal(d.Body, c.body(a.n)) || d.Headers["text"] != "čau" || !whole || d.ContentType != "application/octet-stream" {
		c.judge.breaks(ruleContent, "%s: message %d, %d octets of %d, type %q, headers %v", c.queues[queue].name, n, len(d.Body), c.size(a.n), d.ContentType, d.Headers)
	}
	return a
}
