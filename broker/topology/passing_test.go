package topology

import (
	"maps"
	"slices"
	"strconv"
	"testing"
)

// fanned gives a vhost whose exchange "a/1" leads to "b" and on to "c", and has so many bindings to a queue that is named like another exchange.
func fanned(t testing.TB, bindings int) *VHost {
	w := newWorld(t)
	for _, name := range []string{"a/1", "b", "c", "z"} {
		w.exchange(name, "direct")
	}
	w.queue("z")
	w.bind(toX("a/1", "b", ""), toX("b", "c", ""), toX("z", "a/1", ""), to("c", "z", ""))
	for i := range bindings {
		w.bind(to("a/1", "z", strconv.Itoa(i)))
	}
	return w.vhost()
}

func TestDownstreamFollowsOnlyBindingsToExchanges(t *testing.T) {
	if got := slices.Sorted(maps.Keys(fanned(t, 100).Downstream("a/1"))); !slices.Equal(got, []string{"a/1", "b", "c"}) {
		t.Errorf("%q are reached", got)
	}
}

// BenchmarkDownstream is a part of every unbinding in a vhost with a deduplicating exchange.
func BenchmarkDownstream(b *testing.B) {
	v := fanned(b, 20_000)
	for b.Loop() {
		v.Downstream("a/1")
	}
}

// TestAnExchangeWaitsForAllThatDeduplicateBeforeIt, the first on the way first; in an earlier Catalog for those that it had.
func TestAnExchangeWaitsForAllThatDeduplicateBeforeIt(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"second", "first"} {
		w.exchange(name, "x-message-deduplication", func(d *ExchangeDeclaration) { d.Arguments = fields("x-cache-size", int32(1)) })
	}
	w.bind(toX("first", "second", ""), toX("second", "amq.fanout", ""))
	before := w.Catalog()
	w.must(w.DeleteExchange(ctx, "/", "second", false, &actor{}, nil))
	if got := before.PassingExchange("/", "amq.fanout", false); len(got) != 2 || got[0].Name != "first" || got[1].Name != "second" {
		t.Errorf("it waits for %v", got)
	}
	if got := w.Catalog().PassingExchange("/", "amq.fanout", false); len(got) != 0 {
		t.Errorf("without a way to it, it waits for %v", got)
	}
}
