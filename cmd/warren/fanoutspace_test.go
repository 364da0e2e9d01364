package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
)

// What a broadcaster writes: rounds of one broadcast to all subscribers, and one job for a queue of its own.
const (
	subscribers     = 100
	broadcastRounds = 24
)

// broadcaster is a broker with one group, whose log has messages for many queues between those for one.
type broadcaster struct {
	storedBroker
	t    *testing.T
	fs   vfs.FS
	ch   *amqp.Channel
	stop func()
}

func startBroadcaster(t *testing.T) *broadcaster {
	t.Helper()
	b := &broadcaster{t: t, fs: vfs.NewMem()}
	b.start()
	t.Cleanup(func() { b.stop() })
	must(t, b.ch.ExchangeDeclare("delayed", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "fanout"}))
	for i := range subscribers {
		_, err := b.ch.QueueDeclare(subscriber(i), true, false, false, true, nil)
		must(t, err)
		must(t, b.ch.QueueBind(subscriber(i), "", "amq.fanout", true, nil))
		must(t, b.ch.QueueBind(subscriber(i), "", "delayed", true, nil))
	}
	_, err := b.ch.QueueDeclare("jobs", true, false, false, false, nil)
	must(t, err)
	return b
}

func subscriber(i int) string { return fmt.Sprint("subscriber", i) }

func (b *broadcaster) start() {
	b.storedBroker, b.stop = startWithStore(b.t, "data", b.fs, broker.Config{Listen: "127.0.0.1:0", Clock: nowMs, Groups: 1})
	conn, err := amqp.Dial("amqp://guest:guest@" + b.Addr().String())
	must(b.t, err)
	b.t.Cleanup(func() { conn.Close() })
	b.ch, err = conn.Channel()
	must(b.t, err)
}

func bodyOfRound(round, size int) []byte {
	body := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(round)}).Read(body) // it never fails
	return body
}

// publish writes the rounds. commit follows each broadcast and each job.
func (b *broadcaster) publish(exchange string, broadcast, job int, commit func() error) {
	for round := range broadcastRounds {
		must(b.t, b.ch.Publish(exchange, "", false, false, amqp.Publishing{Body: bodyOfRound(round, broadcast), Headers: amqp.Table{"x-delay": 1}}))
		must(b.t, commit())
		eventually(b.t, "the broadcast has arrived", func() bool {
			q, err := b.ch.QueueDeclarePassive(subscriber(0), true, false, false, false, nil)
			return err == nil && q.Messages > round
		})
		must(b.t, b.ch.Publish("", "jobs", false, false, amqp.Publishing{Body: bodyOfRound(round, job)}))
		must(b.t, commit())
	}
}

func noCommit() error { return nil }

func (b *broadcaster) purge(queue string) {
	_, err := b.ch.QueuePurge(queue, false)
	must(b.t, err)
}

// wantSpace frees space as a disk alarm does, until the log has little more than one message of this size for each round.
func (b *broadcaster) wantSpace(size int) {
	b.t.Helper()
	const tolerated = 3 << 19
	eventually(b.t, "the space is freed", func() bool {
		b.host.FreeSpace()
		return b.host.HeldBytes() < int64(broadcastRounds*size+tolerated)
	})
}

// wantAll takes the messages of a queue, and checks them.
func (b *broadcaster) wantAll(queue string, size int) {
	b.t.Helper()
	for round := range broadcastRounds {
		if m, _, err := b.ch.Get(queue, true); err != nil || !bytes.Equal(m.Body, bodyOfRound(round, size)) {
			b.t.Fatalf("message %d of %s has %d bytes: %v", round, queue, len(m.Body), err)
		}
	}
}

// TestMessagesOfManyQueuesTakeTheirSpaceOnce, whichever way they came: they do not keep that of their neighbours in the log.
func TestMessagesOfManyQueuesTakeTheirSpaceOnce(t *testing.T) {
	const broadcast, job = 16 << 10, 500 << 10
	for name, publish := range map[string]func(*broadcaster){
		"published": func(b *broadcaster) { b.publish("amq.fanout", broadcast, job, noCommit) },
		"delayed":   func(b *broadcaster) { b.publish("delayed", broadcast, job, noCommit) },
		"committed": func(b *broadcaster) {
			must(b.t, b.ch.Tx())
			b.publish("amq.fanout", broadcast, job, b.ch.TxCommit)
		},
		"before a restart": func(b *broadcaster) {
			b.publish("amq.fanout", broadcast, job, noCommit)
			must(b.t, b.ch.Close())
			b.stop()
			b.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := startBroadcaster(t)
			publish(b)
			b.purge("jobs")
			b.wantSpace(broadcast)
			b.wantAll(subscriber(0), broadcast)
			b.wantAll(subscriber(subscribers-1), broadcast)
		})
	}
}

// TestTheLastSubscriberKeepsItsMessagesAndThenFreesThem, although it has only a hundredth of their references.
func TestTheLastSubscriberKeepsItsMessagesAndThenFreesThem(t *testing.T) {
	const broadcast, job = 400 << 10, 100 << 10
	b := startBroadcaster(t)
	b.publish("amq.fanout", broadcast, job, noCommit)
	for i := 1; i < subscribers; i++ {
		b.purge(subscriber(i))
	}
	b.wantSpace(broadcast + job)
	b.wantAll(subscriber(0), broadcast)
	b.wantSpace(job)
	b.wantAll("jobs", job)
}
