package forward

import (
	"math"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// TestARepeatedConfirmIsNotForAnotherQueue: after a change of leader, batches behind one with a parked letter are answered again. By then
// their letter may be on its way to the queues that still lack it.
func TestARepeatedConfirmIsNotForAnotherQueue(t *testing.T) {
	const number = 1000
	f, id := outboxOf(t, &narrow{share: 1 << 20, limit: math.MaxInt})
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{
		Node: 1, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 },
	})
	must(t, err)
	_, err = editor.PutVHost(t.Context(), "/", nil)
	must(t, err)
	declare := func(name string) queue.ID {
		arguments := protocol.Table{{Key: "x-max-length", Value: int32(1)}, {Key: "x-overflow", Value: "reject-publish"}}
		q, err := editor.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: name, Arguments: arguments.Raw()}, topology.Unlimited("anybody"), nil)
		must(t, err)
		return queue.ID(q.ID)
	}
	free, full := declare("free"), declare("full")
	f.env.Catalog = editor.Catalog
	route, o := &routing.Route{Groups: []routing.GroupQueues{{Group: 1, Queues: []queue.ID{free, full}}}}, f.queues[id]
	try := func() (answers []group.Event) {
		parts := f.partsOf(route, o, number)
		delete(o.stuck, number)
		o.flight[number] = letter{parts: parts, keep: true}
		for _, p := range parts {
			e := queue.Effect{Kind: queue.Confirm, To: o.key, Channel: p.channel, Number: number, Count: 1}
			if slices.Contains(p.queues, full) {
				e.Kind = queue.Refuse
			}
			answers = append(answers, group.Event{Group: 1, Effect: e})
		}
		return answers
	}
	hear := func(answers []group.Event) {
		for i := range answers {
			f.answered(&answers[i])
		}
	}
	hear(try())
	second := try()
	hear(second)
	hear(slices.Concat(second, try()))
	if len(o.done) > 0 || !o.stuck[number] {
		t.Error("the letter counts as arrived, and the full queue has refused it each time")
	}
}
