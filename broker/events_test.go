package broker_test

import (
	"encoding/json"
	"strconv"
	"testing"

	"github.com/warrenmq/warren/broker/topology"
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
