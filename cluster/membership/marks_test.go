package membership

import (
	"context"
	"errors"
	"testing"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// TestAnOldCopyIsKnown by the newest number that was raised, whether with a start or later; whoever was only away has that number.
func TestAnOldCopyIsKnown(t *testing.T) {
	ctx := context.Background()
	r, err := Open(ctx, meta.NewMemory(nil, 0))
	if err != nil {
		t.Fatal(err)
	}
	checks := func(when string, number uint64, old bool) {
		t.Helper()
		if err := r.View().CheckCopy("a", number); errors.Is(err, ErrOldCopy) != old {
			t.Errorf("%s: number %d: %v", when, number, err)
		}
	}
	checks("nobody knows the node", 0, false)
	n, err := r.Join(ctx, Node{UUID: "a", Name: "n", Backend: true, Life: 100})
	if err != nil {
		t.Fatal(err)
	}
	checks("a life began", 99, true)
	checks("a life began", 100, false)
	if err := r.Mark(ctx, n, 101); err != nil {
		t.Fatal(err)
	}
	checks("it went on", 100, true)
	checks("it went on", 101, false)
	if _, err := r.Join(ctx, Node{UUID: "a", Name: "n", Backend: true, Life: 200}); err != nil {
		t.Fatal(err)
	}
	checks("another life began", 101, true)
	checks("the directory is ahead of what was noted", 300, false)
	if err := r.Mark(ctx, n, 102); !errors.Is(err, ErrTwice) {
		t.Errorf("the life before goes on beside the new one: %v", err)
	}
	if err := r.Forget(ctx, n.ID); err != nil || len(r.View().Marks) > 0 {
		t.Errorf("%v; numbers %v", err, r.View().Marks)
	}
}

// TestAForgottenNodeComesBackAsWhoItWas, unless it is an old copy, or the upgrade is not finalised.
func TestAForgottenNodeComesBackAsWhoItWas(t *testing.T) {
	for version, want := range map[format.Version]uint64{format.V2: 3, format.V3: 1} {
		r := open(t, meta.NewMemory(nil, 0))
		join := func(uuid string) uint64 {
			t.Helper()
			n, err := r.Join(t.Context(), Node{UUID: uuid, Name: "n", Life: 100, Begins: version})
			must(t, err)
			return n.ID
		}
		join("a")
		join("b")
		if err := r.View().CheckCopy("a", 99); errors.Is(err, ErrOldCopy) != (want == 1) {
			t.Errorf("format %d: an old copy: %v", version, err)
		}
		must(t, r.View().CheckCopy("a", 100))
		if id := join("a"); id != want || len(r.View().Nodes) != 1 {
			t.Errorf("format %d: it is node %d of %v", version, id, r.View().Nodes)
		}
		must(t, r.Forget(t.Context(), want))
		if id := join("a"); (id == 1) != (want == 1) {
			t.Errorf("format %d: it was forgotten, and is node %d", version, id)
		}
	}
}
