package broker_test

import (
	"fmt"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
)

// confirming opens a channel in confirm mode, on a connection of its own.
func confirming(t *testing.T, b *broker.Broker) *amqp.Channel {
	t.Helper()
	conn := must[*amqp.Connection](t)(amqp.Dial("amqp://guest:guest@" + b.Addr().String() + "/"))
	t.Cleanup(func() { conn.Close() })
	ch := must[*amqp.Channel](t)(conn.Channel())
	ok(t, ch.Confirm(false))
	return ch
}

// fill declares a durable queue, and publishes messages to it one by one.
func fill(t *testing.T, ch *amqp.Channel, name string, arguments amqp.Table, messages int) {
	t.Helper()
	must[amqp.Queue](t)(ch.QueueDeclare(name, true, false, false, false, arguments))
	for range messages {
		must[*amqp.DeferredConfirmation](t)(ch.PublishWithDeferredConfirm("", name, false, false, amqp.Publishing{Body: make([]byte, 10)})).Wait()
	}
}

// TestDeadLettersAreCounted by reason, type of queue and strategy, as RabbitMQ 4.3.6 counts them, also when their queue is gone.
func TestDeadLettersAreCounted(t *testing.T) {
	const prefix = "rabbitmq_global_messages_dead_lettered_"
	for _, c := range []struct {
		kind, strategy                              string
		expired, maxlen, rejected, limit, confirmed float64
	}{
		{"classic", "disabled", 1, 2, 4, 0, 0},
		{"classic", "at_most_once", 1, 2, 4, 0, 0},
		{"quorum", "disabled", 1, 2, 4, 5, 0},
		{"quorum", "at_most_once", 1, 2, 4, 5, 0},
		{"quorum", "at_least_once", 1, 0, 4, 5, 10},
	} {
		t.Run(c.kind+" "+c.strategy, func(t *testing.T) {
			b, address := metered(t)
			ch := confirming(t, b)
			fill(t, ch, "dead", nil, 0)
			die := func(name string, more amqp.Table, messages, rejects int) {
				more["x-queue-type"] = c.kind
				if c.strategy != "disabled" {
					more["x-dead-letter-exchange"], more["x-dead-letter-routing-key"] = "", "dead"
				}
				if c.strategy == "at_least_once" {
					more["x-dead-letter-strategy"], more["x-overflow"] = "at-least-once", "reject-publish"
				}
				fill(t, ch, name, more, messages)
				for range rejects {
					d, _, err := ch.Get(name, false)
					ok(t, err)
					ok(t, d.Reject(name == "limit"))
				}
			}
			die("expired", amqp.Table{"x-message-ttl": 1}, 1, 0)
			die("maxlen", amqp.Table{"x-max-length": 1}, 3, 0)
			die("rejected", amqp.Table{}, 4, 4)
			if c.kind == "quorum" {
				die("limit", amqp.Table{"x-delivery-limit": 0}, 5, 5)
			}
			for reason, want := range map[string]float64{
				"expired": c.expired, "maxlen": c.maxlen, "rejected": c.rejected, "delivery_limit": c.limit, "confirmed": c.confirmed,
			} {
				name := prefix + reason + "_total"
				page := settled(t, address+"/metrics", name, want)
				if want > 0 && sum(t, page, name, fmt.Sprintf("queue_type=rabbit_%s_queue", c.kind), "dead_letter_strategy="+c.strategy) != want {
					t.Errorf("%s has other labels: %v", name, page[name])
				}
			}
			must[int](t)(ch.QueueDelete("rejected", false, false, false))
			settled(t, address+"/metrics/per-object", prefix+"rejected_total", c.rejected)
		})
	}
}
