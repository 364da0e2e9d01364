package clustered

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// TestReplicasByHandWaitForTheUpgrade: add_member, grow and delete_member write nothing that the version before would not understand.
func TestReplicasByHandWaitForTheUpgrade(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	registry, err := membership.Open(ctx, meta.NewMemory(nil, 0))
	must(err)
	for i := range 4 {
		name := fmt.Sprint("n", i+1)
		node, err := registry.Join(ctx, membership.Node{UUID: name, Name: name, Backend: true, Knows: format.V3, Begins: format.V2})
		must(err)
		must(registry.Live(ctx, node))
	}
	must(registry.Control(ctx, 1))
	before := membership.Group{Members: []uint64{1, 2, 3}, First: []uint64{1, 2, 3}, Size: 3}
	must(registry.Place(ctx, registry.View(), map[uint64]membership.Group{1: before}))
	n := &Node{registry: registry}
	for node, on := range map[uint64]bool{4: true, 3: false} {
		if err := n.setMember(ctx, 1, node, on); !errors.Is(err, membership.ErrNotFinalised) {
			t.Errorf("a member on node %d, %v: %v", node, on, err)
		}
	}
	if now := registry.View().Groups[1]; !reflect.DeepEqual(now, before) {
		t.Fatalf("before the upgrade is finalised: %+v", now)
	}
	must(registry.Finalise(ctx, format.V3))
	must(n.setMember(ctx, 1, 4, true))
	must(n.setMember(ctx, 1, 3, false))
	if now := registry.View().Groups[1]; fmt.Sprint(now.Members, now.Added, now.Barred) != "[1 2 4] [4] [3]" {
		t.Errorf("afterwards: %+v", now)
	}
}

func TestANodeThatHasNotRunIsNotResetDuringItsMove(t *testing.T) {
	v := &membership.View{
		Alive:  map[uint64]bool{4: true, 5: true, 6: true},
		Groups: map[uint64]membership.Group{1: {Members: []uint64{4, 5, 6}, Former: []uint64{1, 2, 3}}},
	}
	if dispensable(v, 1, nil) == nil {
		t.Error("a node that may have the last copy is dispensable")
	}
	if err := dispensable(v, 1, map[uint64][]uint64{}); err != nil {
		t.Errorf("after it has dropped its copy: %v", err)
	}
}
