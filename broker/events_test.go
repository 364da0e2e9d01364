package broker_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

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
