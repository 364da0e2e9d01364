package broker_test

import (
	"sync"
	"testing"

	dto "github.com/prometheus/client_model/go"
	amqp "github.com/rabbitmq/amqp091-go"
)

// TestWhatIsCounted has the numbers that RabbitMQ 4.3.6 shows after the same activity.
func TestWhatIsCounted(t *testing.T) {
	for _, c := range []struct {
		name, path string
		do         func(*testing.T, *amqp.Channel)
		want       map[string]float64
	}{
		{"a stream whose reader holds messages", "", holdFromAStream, map[string]float64{
			"channel_messages_unacked": 3, "queue_messages": 12, "queue_messages_ready": 12, "queue_messages_unacked": 0,
		}},
		{"a direct reply", "", replyDirectly, map[string]float64{
			"global_messages_received_total": 2, "global_messages_received_confirm_total": 2, "global_messages_confirmed_total": 2,
			"global_messages_unroutable_dropped_total": 0, "exchange_messages_published_total": 2, "exchange_messages_confirmed_total": 2,
		}},
		{"unroutable messages", "", publishToNobody, map[string]float64{
			"exchange_messages_unroutable_dropped_total": 3, "exchange_messages_unroutable_returned_total": 2,
		}},
		{"a queue, in detail", "/detailed?family=queue_exchange_metrics&family=auth_attempt_metrics", holdFromAStream, map[string]float64{
			"detailed_queue_exchange_messages_published_total": 12, "detailed_auth_attempts_succeeded_total": 1,
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			b, address := metered(t)
			c.do(t, confirming(t, b))
			for name, want := range c.want {
				settled(t, address+"/metrics"+c.path, "rabbitmq_"+name, want)
			}
		})
	}
}

func holdFromAStream(t *testing.T, ch *amqp.Channel) {
	fill(t, ch, "stream", amqp.Table{"x-queue-type": "stream"}, 12)
	ok(t, ch.Qos(3, 0, false))
	deliveries := must[<-chan amqp.Delivery](t)(ch.Consume("stream", "", false, false, false, false, amqp.Table{"x-stream-offset": "first"}))
	for range 3 {
		<-deliveries
	}
}

// TestAVHostWithUnusedQueuesHasNoMessages, rather than no number of them.
func TestAVHostWithUnusedQueuesHasNoMessages(t *testing.T) {
	p := startPayer(t)
	p.call("guest", "PUT", "/vhosts/v", "")
	p.call("guest", "PUT", "/queues/v/q", `{"durable":true}`)
	v := p.call("guest", "GET", "/vhosts/v?lengths_age=60&lengths_incr=5", "")
	for _, name := range []string{"messages", "messages_ready", "messages_unacknowledged"} {
		if v[name] != 0.0 || v[name+"_details"] == nil {
			t.Errorf("%s is %v, with the details %v", name, v[name], v[name+"_details"])
		}
	}
}

func replyDirectly(t *testing.T, ch *amqp.Channel) {
	const replyTo = "amq.rabbitmq.reply-to"
	fill(t, ch, "requests", nil, 0)
	replies := must[<-chan amqp.Delivery](t)(ch.Consume(replyTo, "", true, false, false, false, nil))
	must[*amqp.DeferredConfirmation](t)(ch.PublishWithDeferredConfirm("", "requests", false, false, amqp.Publishing{ReplyTo: replyTo})).Wait()
	request, _, err := ch.Get("requests", true)
	ok(t, err)
	must[*amqp.DeferredConfirmation](t)(ch.PublishWithDeferredConfirm("", request.ReplyTo, false, false, amqp.Publishing{})).Wait()
	<-replies
}

func publishToNobody(t *testing.T, ch *amqp.Channel) {
	for _, m := range []struct {
		exchange  string
		mandatory bool
	}{{"amq.direct", true}, {"", false}, {"amq.direct", false}, {"amq.direct", false}, {"amq.direct", true}} {
		must[*amqp.DeferredConfirmation](t)(ch.PublishWithDeferredConfirm(m.exchange, "nobody", m.mandatory, false, amqp.Publishing{}))
	}
}

// TestUnroutableMessagesAreOfTheirExchange, also if exchanges take turns within a burst.
func TestUnroutableMessagesAreOfTheirExchange(t *testing.T) {
	b, address := metered(t)
	publishToNobody(t, confirming(t, b))
	const name = "rabbitmq_exchange_messages_unroutable_"
	settled(t, address+"/metrics/per-object", name+"returned_total", 2) // of the last message
	page := read(t, address+"/metrics/per-object")                      // the one before was begun earlier
	for exchange, want := range map[string][2]float64{"": {1, 0}, "amq.direct": {2, 2}} {
		if got := [2]float64{sum(t, page, name+"dropped_total", "exchange="+exchange), sum(t, page, name+"returned_total", "exchange="+exchange)}; got != want {
			t.Errorf("%q has dropped and returned %v, want %v", exchange, got, want)
		}
	}
}

// TestAnOpenTransactionIsShown until it ends, either way.
func TestAnOpenTransactionIsShown(t *testing.T) {
	b, address := metered(t)
	fill(t, confirming(t, b), "q", nil, 2)
	conn := must[*amqp.Connection](t)(amqp.Dial("amqp://guest:guest@" + b.Addr().String() + "/"))
	defer conn.Close()
	ch := must[*amqp.Channel](t)(conn.Channel())
	ok(t, ch.Tx())
	shown := func(messages, acks float64) {
		t.Helper()
		settled(t, address+"/metrics", "rabbitmq_channel_messages_uncommitted", messages)
		settled(t, address+"/metrics", "rabbitmq_channel_acks_uncommitted", acks)
	}
	for _, end := range []func() error{ch.TxRollback, ch.TxCommit} {
		d, _, err := ch.Get("q", false)
		ok(t, err)
		ok(t, d.Ack(false))
		for range 2 {
			ok(t, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{}))
		}
		shown(2, 1)
		ok(t, end())
		shown(0, 0)
	}
}

// TestCountersNeverFall while connections come and go: Prometheus takes a counter that falls for one that began anew.
func TestCountersNeverFall(t *testing.T) {
	b, address := metered(t)
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			for range 50 {
				conn, err := amqp.Dial("amqp://guest:guest@" + b.Addr().String() + "/")
				if err != nil {
					t.Error(err)
					return
				}
				conn.Close()
			}
		})
	}
	defer clients.Wait()
	last := map[string]float64{}
	eventually(t, "all connections are closed", func() bool {
		page := read(t, address+"/metrics")
		for name, f := range page {
			if f.GetType() != dto.MetricType_COUNTER {
				continue
			}
			now := sum(t, page, name)
			if now < last[name] {
				t.Errorf("%s fell from %v to %v", name, last[name], now)
			}
			last[name] = now
		}
		return last["rabbitmq_connections_closed_total"] == 200
	})
}
