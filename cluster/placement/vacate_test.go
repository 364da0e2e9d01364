package placement

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
)

// TestVacatedNodes give away what others can take, no group gets smaller by it, and they get their share back.
func TestVacatedNodes(t *testing.T) {
	for _, c := range []struct{ nodes, vacated, left int }{{4, 1, 0}, {5, 2, 0}, {3, 1, 6}, {4, 2, 8}, {3, 3, 21}} {
		v := nodes(make([]string, c.nodes)...)
		v.Sizes, v.Vacated = map[int]bool{1: true}, map[uint64]bool{}
		settle(t, v)
		for i := range c.vacated {
			v.Vacated[uint64(i+1)] = true
		}
		settle(t, v)
		left := 0
		for node := range v.Vacated {
			left += load(v)[node]
		}
		if left != c.left {
			t.Errorf("%+v: %d members are left", c, left)
		}
		for id, g := range v.Groups {
			if len(slices.Compact(slices.Sorted(slices.Values(g.Members)))) != g.Size {
				t.Errorf("%+v: group %d of size %d is on %v", c, id, g.Size, g.Members)
			}
		}
		clear(v.Vacated)
		settle(t, v)
		if load(v)[1] != 7 {
			t.Errorf("%+v: afterwards nodes have %v", c, load(v))
		}
	}
}

// TestAVacatedNodeThatIsDown is replaced, except where it has the only copy.
func TestAVacatedNodeThatIsDown(t *testing.T) {
	v := nodes("", "", "", "")
	v.Groups = map[uint64]membership.Group{1: {Members: []uint64{1}, Size: 1}, 2: {Members: []uint64{1, 2, 3}, Size: 3}}
	v.Vacated, v.Alive[1] = map[uint64]bool{1: true}, false
	settle(t, v)
	if !sameNodes(v.Groups[1].Members, []uint64{1}) || !sameNodes(v.Groups[2].Members, []uint64{2, 3, 4}) {
		t.Errorf("%v", v.Groups)
	}
}

// TestAGroupWithoutALiveMemberIsNotVacated: nothing can be copied, and only its record shows where its messages are.
func TestAGroupWithoutALiveMemberIsNotVacated(t *testing.T) {
	v := nodes(make([]string, 6)...)
	v.Groups = map[uint64]membership.Group{1: {Members: []uint64{1, 2, 3}, Size: 3}}
	v.Vacated = map[uint64]bool{1: true, 2: true, 3: true}
	for _, c := range []struct {
		alive bool
		want  []uint64
	}{{false, []uint64{1, 2, 3}}, {true, []uint64{4, 5, 6}}} {
		for node := range v.Vacated {
			v.Alive[node] = c.alive
		}
		settle(t, v)
		if got := v.Groups[1].Members; !sameNodes(got, c.want) {
			t.Errorf("%+v: the group is to be on %v", c, got)
		}
	}
}
