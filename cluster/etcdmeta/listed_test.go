//go:build !noetcd

package etcdmeta

import (
	"net"
	"slices"
	"testing"
)

// TestWhoComesTooLateToFoundJoins: a founder must not be added, and nobody else may found.
func TestWhoComesTooLateToFoundJoins(t *testing.T) {
	one, two, three := memberOptions(t, "one"), memberOptions(t, "two"), memberOptions(t, "three")
	list := "one=" + one.PeerURL + ",two=" + two.PeerURL + ",three=" + three.PeerURL
	four := memberOptions(t, "four")
	one.Members, two.Members, three.Members, four.Members = list, list, list, list
	finds := func(when string, o EmbedOptions, want ...string) {
		t.Helper()
		urls, err := o.FindRunning(t.Context(), nil)
		if slices.Sort(urls); err != nil || !slices.Equal(urls, slices.Sorted(slices.Values(want))) {
			t.Errorf("%s, %s finds %v, %v; want %v", when, o.Name, urls, err, want)
		}
	}
	finds("before any runs", three)
	if _, err := four.FindRunning(t.Context(), nil); !Away(err) {
		t.Errorf("one that is not in the list does not wait: %v", err)
	}
	second := make(chan *Embedded)
	go func() {
		e, _ := Embed(t.Context(), two) // the first fails too then
		second <- e
	}()
	first, err := Embed(t.Context(), one)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	defer (<-second).Close()
	if err := first.Follows(t.Context()); err != nil {
		t.Fatal(err)
	}
	finds("when most run", three)
	finds("when most run", four, one.ClientURL, two.ClientURL)
	finds("after it has run", two, one.ClientURL)
}

// TestASlowMemberIsNotTakenForNone: the one that asks may have lost its data, and would start as a voter.
func TestASlowMemberIsNotTakenForNone(t *testing.T) {
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	o := memberOptions(t, "one")
	o.Members = "one=" + o.PeerURL + ",two=http://" + frozen.Addr().String() + ",three=http://" + freeAddress(t)
	if urls, err := o.FindRunning(t.Context(), nil); !Away(err) {
		t.Errorf("it goes on with %v, %v", urls, err)
	}
}
