package membership

import (
	"testing"

	"github.com/warrenmq/warren/store/meta"
)

// TestAChangeOfANodeFailsIfAnotherOvertakesIt, between its check and its commit.
func TestAChangeOfANodeFailsIfAnotherOvertakesIt(t *testing.T) {
	n := Node{ID: 1, UUID: "a"}
	join := func(r *Registry) error { _, err := r.Join(t.Context(), n); return err }
	live := func(r *Registry) error { return r.Live(t.Context(), n) }
	mark := func(r *Registry) error { return r.Mark(t.Context(), n, 1) }
	forget := func(r *Registry) error { return r.Forget(t.Context(), n.ID) }
	depart := func(r *Registry) error { return r.ForgetDeparted(t.Context(), r.View(), n.ID) }
	for wrong, c := range map[string]struct{ first, second func(*Registry) error }{
		"a live node is forgotten":           {live, forget},
		"a live frontend is forgotten":       {live, depart},
		"a starting frontend is forgotten":   {join, depart},
		"a forgotten node is alive":          {forget, live},
		"an earlier process writes its mark": {join, mark},
	} {
		store := &overtaken{Store: meta.NewMemory(nil, 0)}
		r := open(t, store)
		must(t, join(r))
		store.first = func() { must(t, c.first(r)) }
		if c.second(r) == nil {
			t.Error(wrong)
		}
	}
}

// TestNodesThatJoinAtOnceGetDifferentNumbers: groups would take them for one member.
func TestNodesThatJoinAtOnceGetDifferentNumbers(t *testing.T) {
	store := &overtaken{Store: meta.NewMemory(nil, 0)}
	r := open(t, store)
	join := func(uuid string) {
		_, err := r.Join(t.Context(), Node{UUID: uuid})
		must(t, err)
	}
	join("a")
	store.first = func() { join("b") }
	join("c")
	if nodes := r.View().Nodes; len(nodes) != 3 {
		t.Errorf("the nodes are %v", nodes)
	}
}
