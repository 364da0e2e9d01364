package routing

import (
	"context"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestAMessageForNoQueueLeavesNoKey in a deduplicating exchange, and is returned: its publisher may send it again.
func TestAMessageForNoQueueLeavesNoKey(t *testing.T) {
	w := newWorld(t)
	w.queue("q")
	w.exchange("next", "direct", "")
	w.bind("next", "q", "wanted", false)
	w.must(w.editor.DeclareExchange(context.Background(), topology.ExchangeDeclaration{
		VHost: "/", Name: "once", Type: "x-message-deduplication", Arguments: protocol.Table{{Key: "x-cache-size", Value: int32(1)}}.Raw(),
	}, topology.Unlimited("anybody"), nil))
	goes := func(held bool, keys ...string) {
		t.Helper()
		if r := w.route("once", protocol.Table{{Key: headerKey, Value: "a"}}, keys...); r.Empty() == held || r.Unroutable == held {
			t.Errorf("with the keys %q: %+v", keys, r)
		}
	}
	goes(false, "wanted")
	w.bind("once", "next", "", true)
	goes(false, "other")
	goes(true, "wanted")
	goes(true, "other", "wanted")
	w.bind("once", "q", "", false)
	goes(true, "other")
}

// TestARandomExchangeBehindADeduplicatingOneChoosesOnce, at the release: a choice made earlier as well would drop more messages.
func TestARandomExchangeBehindADeduplicatingOneChoosesOnce(t *testing.T) {
	w := newWorld(t)
	w.must(w.editor.DeclareExchange(context.Background(), topology.ExchangeDeclaration{
		VHost: "/", Name: "once", Type: "x-message-deduplication", Arguments: protocol.Table{{Key: "x-cache-size", Value: int32(1)}}.Raw(),
	}, topology.Unlimited("anybody"), nil))
	w.exchange("sample", "x-random", "")
	w.exchange("discard", "fanout", "")
	w.bind("once", "sample", "", true)
	w.bind("sample", "discard", "", true)
	if r := w.route("once", nil, "k"); !r.Empty() {
		t.Errorf("while no choice leads to a queue: %+v", r)
	}
	w.queue("q")
	w.bind("sample", "q", "", false)
	for i := range 100 {
		if w.route("once", nil, "k").Empty() {
			t.Fatalf("message %d is dropped before its release", i)
		}
	}
}

// TestAMessageForHiddenQueuesOnlyIsUnroutable behind a deduplicating exchange too. They still get it.
func TestAMessageForHiddenQueuesOnlyIsUnroutable(t *testing.T) {
	arguments := protocol.Table{{Key: "x-cache-size", Value: int32(1)}, {Key: "x-delayed-type", Value: "fanout"}}.Raw()
	headers := protocol.Table{{Key: headerDelay, Value: int32(1)}}
	for _, behind := range []string{"x-recent-history", "x-delayed-message"} {
		w := newWorld(t)
		for name, kind := range map[string]string{"once": "x-message-deduplication", "next": behind} {
			d := topology.ExchangeDeclaration{VHost: "/", Name: name, Type: kind, Arguments: arguments}
			w.must(w.editor.DeclareExchange(context.Background(), d, topology.Unlimited("anybody"), nil))
		}
		w.bind("once", "next", "", true)
		if r := w.route("once", headers, "k"); r.Empty() || !r.Unroutable {
			t.Errorf("%s without a queue: %+v", behind, r)
		}
		w.queue("q")
		w.bind("next", "q", "", false)
		if r := w.route("once", headers, "k"); r.Empty() || r.Unroutable {
			t.Errorf("%s with a queue: %+v", behind, r)
		}
	}
}

// TestAHeldMessageArrivesIfEveryChoiceLeadsToAQueue, also by way of a cycle.
func TestAHeldMessageArrivesIfEveryChoiceLeadsToAQueue(t *testing.T) {
	for bindings, arrives := range map[string]bool{
		"random-q":                          true,
		"random-q random-a":                 false,
		"random-q random-a a-q":             true,
		"random-q random-a a-random":        false,
		"random-q random-a once-b b-q":      true,
		"random-a random-b a-b b-a a-c c-q": true,
		"random-local local-a a-q":          false,
		"random-local local-a local-q":      true,
	} {
		w := behindDeduplication(t, "once-random "+bindings)
		if r := w.route("once", nil, "k"); r.Unroutable == arrives {
			t.Errorf("%s: %+v", bindings, r)
		}
	}
}

// behindDeduplication makes a world with bindings that are written as source-destination.
func behindDeduplication(t testing.TB, bindings string) *world {
	w := newWorld(t)
	w.queue("q")
	for name, kind := range map[string]string{
		"once": "x-message-deduplication", "random": "x-random", "local": "x-local-random", "a": "fanout", "b": "fanout", "c": "fanout",
	} {
		d := topology.ExchangeDeclaration{VHost: "/", Name: name, Type: kind, Arguments: protocol.Table{{Key: "x-cache-size", Value: int32(1)}}.Raw()}
		w.must(w.editor.DeclareExchange(t.Context(), d, topology.Unlimited("anybody"), nil))
	}
	for b := range strings.FieldsSeq(bindings) {
		from, to, _ := strings.Cut(b, "-")
		w.bind(from, to, "", to != "q")
	}
	return w
}

func BenchmarkLookingAhead(b *testing.B) {
	v := behindDeduplication(b, "once-a a-q").vhost()
	x, m := v.Exchange("once"), &Message{}
	for b.Loop() {
		Find(v, x, m)
	}
}
