package forward

import (
	"maps"
	"math"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// TestALetterIsSentAgainToTheSameRandomQueue, as after a crash: another queue could not know that it is a copy.
func TestALetterIsSentAgainToTheSameRandomQueue(t *testing.T) {
	f, id := outboxOf(t, &narrow{share: 1 << 20, limit: math.MaxInt})
	from := &queue.Origin{ID: id, Source: uint64(id), VHost: "/", Name: "source"}
	from.Config.DeadLetter, from.Config.DeadLetterExchange, from.Config.RelayExchange = true, "x", "x"
	record := message.Append(nil, &message.Message{Priority: message.NoPriority, Props: []byte{0, 0}})
	targets := func(reason queue.Reason) (byLetter map[uint64]queue.ID, used map[queue.ID]bool) {
		byLetter, used = map[uint64]queue.ID{}, map[queue.ID]bool{}
		for number := range uint64(letters) {
			to := f.publish(from, &fetched{Number: number + 1, Reason: reason, data: record}).parts[0].queues[0]
			byLetter[number], used[to] = to, true
		}
		return byLetter, used
	}
	for _, kind := range []string{"x-random", "x-local-random"} {
		f.env.Catalog = withThreeQueuesBehind(t, kind).Catalog
		for what, reason := range map[string]queue.Reason{"dead letters": queue.Rejected, "released messages": queue.Due} {
			first, used := targets(reason)
			if again, _ := targets(reason); !maps.Equal(first, again) || len(used) != 3 {
				t.Errorf("%s through %s go to %v, and then to %v", what, kind, first, again)
			}
		}
	}
}

// withThreeQueuesBehind declares the exchange x, and binds three queues to it.
func withThreeQueuesBehind(t *testing.T, kind string) *topology.Editor {
	t.Helper()
	const anybody = topology.Unlimited("anybody")
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{
		Node: 1, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 },
	})
	must(t, err)
	_, err = editor.PutVHost(t.Context(), "/", nil)
	must(t, err)
	must(t, editor.DeclareExchange(t.Context(), topology.ExchangeDeclaration{VHost: "/", Name: "x", Type: kind}, anybody, nil))
	for _, name := range []string{"a", "b", "c"} {
		_, err := editor.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: name}, anybody, nil)
		must(t, err)
		binding := topology.BindingRequest{VHost: "/", Source: "x", Destination: name}
		if kind == "direct" {
			binding.Key = name
		}
		must(t, editor.Bind(t.Context(), binding, anybody, nil))
	}
	return editor
}
