package membership

import (
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// midMove returns a cluster of dead nodes, in which a group was moving from a and b to b and c.
func midMove(t *testing.T, store meta.Store) *Registry {
	r := open(t, store)
	for _, name := range []string{"a", "b", "c"} {
		_, err := r.Join(t.Context(), Node{UUID: name, Name: name, Begins: format.V3})
		must(t, err)
	}
	must(t, r.Place(t.Context(), r.View(), map[uint64]Group{1: {Members: []uint64{2, 3}, Former: []uint64{1}, Voters: []uint64{1, 2}}}))
	return r
}

func TestATargetDoesNotCountAsAHolder(t *testing.T) {
	r := midMove(t, meta.NewMemory(nil, 0))
	must(t, r.Forget(t.Context(), 2))
	if r.Forget(t.Context(), 1) == nil {
		t.Error("the last holder is forgotten")
	}
	if _, err := r.Join(t.Context(), Node{UUID: "empty", Name: "a"}); err == nil {
		t.Error("the last holder is replaced")
	}
	must(t, r.Forget(t.Context(), 3))
}

func TestTheLastTwoHoldersAreNotRemovedTogether(t *testing.T) {
	for how, remove := range map[string]func(*Registry) error{
		"forgotten": func(r *Registry) error { return r.Forget(t.Context(), 1) },
		"replaced":  func(r *Registry) error { _, err := r.Join(t.Context(), Node{UUID: "empty", Name: "a"}); return err },
	} {
		store := &overtaken{Store: meta.NewMemory(nil, 0)}
		r := midMove(t, store)
		store.first = func() { must(t, r.Forget(t.Context(), 2)) }
		if remove(r) == nil {
			t.Errorf("the last holder is %s", how)
		}
	}
}

func TestTheNamesakeOfATargetWaitsUntilTheMoveIsCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := midMove(t, meta.NewMemory(nil, 0))
		must(t, r.Place(t.Context(), r.View(), map[uint64]Group{1: {Members: []uint64{3}, From: 1}}))
		joined := make(chan error, 1)
		go func() {
			_, err := r.Join(t.Context(), Node{UUID: "empty", Name: "c"})
			joined <- err
		}()
		synctest.Wait()
		if len(joined) > 0 {
			t.Fatalf("it does not wait: %v", <-joined)
		}
		must(t, r.Place(t.Context(), r.View(), map[uint64]Group{1: {Members: []uint64{1}}}))
		must(t, <-joined)
	})
}
