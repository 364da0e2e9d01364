package broker_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestAPolicyOverManyQueues has an event for each of them, when it is set and when it is cleared at once.
func TestAPolicyOverManyQueues(t *testing.T) {
	const queues = 10_000
	b := start(t)
	ch := confirming(t, b)
	for i := range queues {
		_, err := ch.QueueDeclare("many."+strconv.Itoa(i), false, false, true, true, nil)
		ok(t, err)
	}
	fill(t, ch, "events", nil, 0)
	ok(t, ch.QueueBind("events", "queue.policy.*", "amq.rabbitmq.event", false, nil))
	wish := topology.PolicyWish{Pattern: "^many", Definition: map[string]any{"max-length": json.Number("1")}}
	must[bool](t)(b.Editor().PutPolicy(t.Context(), "/", "p", false, wish))
	must[bool](t)(b.Editor().DeletePolicy(t.Context(), "/", "p", false))
	eventually(t, "all events are there", func() bool {
		q, err := ch.QueueDeclarePassive("events", true, false, false, false, nil)
		ok(t, err)
		return q.Messages == 2*queues
	})
}

// TestTheEventOfAnyParameterCanBeReceived, though JSON allows more than a field table and a frame can hold.
func TestTheEventOfAnyParameterCanBeReceived(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "events", Exclusive: true})
	c.send(1, &protocol.QueueBind{Queue: "events", Exchange: "amq.rabbitmq.event", RoutingKey: "parameter.set"})
	expect[*protocol.QueueBindOk](c, 1)
	c.consume(1, protocol.BasicConsume{Queue: "events", NoAck: true})
	var deep any
	for range 2000 {
		deep = []any{deep}
	}
	for _, value := range []any{map[string]any{strings.Repeat("k", 300): true}, strings.Repeat("v", 140_000), deep} {
		must[bool](t)(b.Editor().PutGlobal(t.Context(), "g", value))
		expect[*protocol.BasicDeliver](c, 1)
		raw, _ := c.content(1)
		properties, err := protocol.ParseProperties(raw)
		ok(t, err)
		headers, _ := properties.Headers()
		if name, _ := headers.Decode().Get("name"); name != "g" {
			t.Errorf("the event is of %v", name)
		}
	}
}

// TestAPolicyLeadsNoEventsAstray: who makes policies in the vhost need not be allowed to listen to what tells of all vhosts.
func TestAPolicyLeadsNoEventsAstray(t *testing.T) {
	b := start(t)
	ch := confirming(t, b)
	fill(t, ch, "events", nil, 0)
	fill(t, ch, "rest", nil, 0)
	ok(t, ch.QueueBind("events", "queue.created", "amq.rabbitmq.event", false, nil))
	ok(t, ch.QueueBind("rest", "", "amq.fanout", false, nil))
	wish := topology.PolicyWish{Pattern: ".*", Definition: map[string]any{"alternate-exchange": "amq.fanout"}}
	must[bool](t)(b.Editor().PutPolicy(t.Context(), "/", "p", false, wish))
	must[bool](t)(b.Editor().PutVHost(t.Context(), "secret", nil))
	fill(t, ch, "last", nil, 0)
	ready := func(name string) int {
		q, err := ch.QueueDeclarePassive(name, true, false, false, false, nil)
		ok(t, err)
		return q.Messages
	}
	eventually(t, "the last event is there", func() bool { return ready("events") > 0 })
	if n := ready("rest"); n > 0 {
		t.Errorf("%d events have gone to the alternate exchange", n)
	}
	for name, want := range map[string]string{"amq.rabbitmq.event": "", "amq.rabbitmq.log": "", "amq.topic": "amq.fanout"} {
		if got := b.Editor().Catalog().VHost("/").Exchange(name).Alternate; got != want {
			t.Errorf("the alternate exchange of %s is %q", name, got)
		}
	}
}

// TestEventsOfTheNode have the headers that RabbitMQ's have.
func TestEventsOfTheNode(t *testing.T) {
	b := start(t, func(c *broker.Config) { c.NodeName = "rabbit@here" })
	ch := confirming(t, b)
	fill(t, ch, "events", nil, 0)
	for _, key := range []string{"alarm.#", "maintenance.#"} {
		ok(t, ch.QueueBind("events", key, "amq.rabbitmq.event", false, nil))
	}
	b.Alarms().Set(limits.Disk, true)
	b.Alarms().Set(limits.Disk, false)
	for _, order := range []string{"drain", "revive"} {
		if status, said, err := b.CallAPI(t.Context(), "POST", "/api/warren/nodes/rabbit@here/"+order, nil); status/100 != 2 {
			t.Fatalf("%s: %d %s %v", order, status, said, err)
		}
	}
	events := must[<-chan amqp.Delivery](t)(confirming(t, b).Consume("events", "", true, false, false, false, nil))
	for _, want := range []struct{ key, header, value string }{
		{"alarm.set", "source", "disk"},
		{"alarm.cleared", "source", "disk"},
		{"maintenance.connections.closed", "reason", "node is being put into maintenance"},
		{"maintenance.draining", "reason", "node is being put into maintenance"},
		{"maintenance.revived", "node", "rabbit@here"},
	} {
		eventually(t, want.key, func() bool {
			select {
			case d := <-events:
				if d.RoutingKey != want.key || d.Headers[want.header] != want.value {
					t.Errorf("%s with %v, want %v", d.RoutingKey, d.Headers, want)
				}
				return true
			default:
				return false
			}
		})
	}
}
