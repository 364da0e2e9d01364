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
