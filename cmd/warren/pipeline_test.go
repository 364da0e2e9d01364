package main

import (
	"errors"
	"fmt"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestAPipelineOfSpecialExchangesSurvivesKills: messages are dead-lettered from one type of exchange to the next, and each arrives once.
func TestAPipelineOfSpecialExchangesSurvivesKills(t *testing.T) {
	dir := t.TempDir()
	c := &chain{name: "pipeline", delays: true, arguments: [3]amqp.Table{diesInto("stage0")}}
	p := run(t, dir)
	declarePipeline(t, p.channel(), c.queue(2))
	for kill := range letterKills {
		attend(t, p, []*chain{c}, 1+kill**letters/(2*letterKills), p.kill)
		p = run(t, dir)
	}
	attend(t, p, []*chain{c}, *letters, func() {
		defer p.stop()
		deliveries, err := p.channel().Consume(c.queue(2), "", true, false, false, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		for seen := map[uint64]bool{}; len(seen) < *letters; {
			select {
			case d := <-deliveries:
				if seen[numberOf(&d)] {
					t.Fatalf("message %d came twice", numberOf(&d))
				}
				seen[numberOf(&d)] = true
			case <-time.After(patience):
				t.Fatalf("%d have come and no more", len(seen))
			}
		}
	})
}

// diesInto returns the arguments of a queue that passes every message on at once.
func diesInto(exchange string) amqp.Table {
	return amqp.Table{"x-max-length": 0, "x-dead-letter-exchange": exchange}
}

// declarePipeline declares the way from the exchange stage0 to the queue last. An exchange that chooses one queue gets two.
func declarePipeline(t *testing.T, ch *amqp.Channel, last string) {
	t.Helper()
	stages := []struct {
		kind, key string
		queues    int
		arguments amqp.Table
	}{
		{"x-delayed-message", "", 2, amqp.Table{"x-delayed-type": "x-random"}},
		{"x-message-deduplication", "", 1, amqp.Table{"x-cache-size": 10}},
		{"x-consistent-hash", "1", 2, amqp.Table{"hash-header": "x-producer-seq"}},
		{"x-random", "", 2, nil},
		{"x-modulus-hash", "", 2, nil},
		{"x-recent-history", "", 1, nil},
		{"x-local-random", "", 2, nil},
		{"fanout", "", 1, nil},
	}
	for i, s := range stages {
		exchange := fmt.Sprint("stage", i)
		failed := ch.ExchangeDeclare(exchange, s.kind, true, false, false, false, s.arguments)
		for n := range s.queues {
			name, arguments := fmt.Sprint(exchange, ".", n), diesInto(fmt.Sprint("stage", i+1))
			if i == len(stages)-1 {
				name, arguments = last, nil
			}
			_, err := ch.QueueDeclare(name, true, false, false, false, arguments)
			failed = errors.Join(failed, err, ch.QueueBind(name, s.key, exchange, false, nil))
		}
		if failed != nil {
			t.Fatal(failed)
		}
	}
}
