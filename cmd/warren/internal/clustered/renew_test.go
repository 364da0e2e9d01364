package clustered

import (
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/meta"
)

// TestAnOrderEndsOnlyTheEraThatItHasSeen: its survivor has dropped its copy if another order was quicker.
func TestAnOrderEndsOnlyTheEraThatItHasSeen(t *testing.T) {
	registry, err := membership.Open(t.Context(), meta.NewMemory(nil, 0))
	must(t, err)
	must(t, registry.Place(t.Context(), registry.View(), map[uint64]membership.Group{7: {Members: []uint64{1, 2, 3, 4, 5}}}))
	n := &Node{registry: registry}
	must(t, n.renew(t.Context(), 7, 0, 1, 0, nil))
	err = n.renew(t.Context(), 7, 0, 2, 0, nil)
	if g := registry.View().Groups[7]; err == nil || g.Era != 1 || g.Kept != 1 {
		t.Errorf("%v, %+v", err, g)
	}
}
