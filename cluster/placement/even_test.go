package placement

import (
	"maps"
	"slices"
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
)

// on makes groups of a size, each on its nodes.
func on(v *membership.View, size int, members ...[]uint64) {
	for _, list := range members {
		v.Groups[uint64(len(v.Groups)+1)] = membership.Group{Members: list, First: list, Size: size}
	}
}

// TestEachSizeIsSpread, also where the nodes have unequally much to do already.
func TestEachSizeIsSpread(t *testing.T) {
	v := nodes("", "", "", "")
	all := []uint64{1, 2, 3}
	on(v, 3, all, all, all, all, all, all, all, all) // the fourth node has just joined
	v.Sizes = map[int]bool{1: true}
	for _, g := range Assign(v, Wishes{}) {
		if g.Size == 1 {
			on(v, 1, g.Members)
		}
	}
	if groups, load := ofSize(v, 1); len(groups) != 4 || load[1] != 1 || load[2] != 1 || load[3] != 1 || load[4] != 1 {
		t.Errorf("groups of one are on %v", load)
	}
}

// TestAllIsSpread: what is left over of several sizes does not come together on one node.
func TestAllIsSpread(t *testing.T) {
	v := nodes("", "", "", "")
	on(v, 1, []uint64{1}, []uint64{1}, []uint64{2}, []uint64{3}, []uint64{4})
	on(v, 3, []uint64{1, 2, 3}, []uint64{1, 2, 3}, []uint64{1, 2, 3}, []uint64{1, 2, 4}, []uint64{1, 2, 4}, []uint64{1, 3, 4}, []uint64{1, 3, 4}, []uint64{2, 3, 4}, []uint64{2, 3, 4})
	settle(t, v)
	_, ones := ofSize(v, 1)
	_, threes := ofSize(v, 3)
	for id, all := range load(v) {
		if all != 8 || ones[id] > 2 || threes[id] > 7 {
			t.Errorf("node %d has %d: %d of one and %d of three members", id, all, ones[id], threes[id])
		}
	}
}

// TestASizeThatIsSpreadStaysSo: what makes all more alike comes from a size of which there is more, or it would go back and forth.
func TestASizeThatIsSpreadStaysSo(t *testing.T) {
	v := nodes("", "", "", "")
	on(v, 1, []uint64{1}, []uint64{2}, []uint64{3}, []uint64{4})
	on(v, 3, []uint64{1, 2, 3}, []uint64{1, 2, 3}, []uint64{1, 2, 3}, []uint64{1, 2, 4}, []uint64{1, 2, 4}, []uint64{1, 3, 4}, []uint64{1, 3, 4}, []uint64{2, 3, 4}, []uint64{2, 3, 4})
	on(v, 5, []uint64{1, 2, 3}, []uint64{1, 2, 3}, []uint64{1, 2, 4}, []uint64{1, 3, 4}, []uint64{2, 3, 4})
	settle(t, v)
	if _, ones := ofSize(v, 1); len(ones) != 4 {
		t.Errorf("groups of one are on %v", ones)
	}
	for id, all := range load(v) {
		if all < 11 || all > 12 {
			t.Errorf("node %d has %d", id, all)
		}
	}
}

// TestANodeThatJoinsTakesNoOnlyCopy: it is known before it lives, and gets groups of its own.
func TestANodeThatJoinsTakesNoOnlyCopy(t *testing.T) {
	v := nodes("")
	v.Sizes = map[int]bool{1: true}
	settle(t, v)
	for _, id := range []uint64{2, 3} {
		before := maps.Clone(v.Groups)
		v.Nodes[id] = membership.Node{ID: id, Backend: true}
		settle(t, v)
		v.Alive[id] = true
		settle(t, v)
		for group, g := range before {
			if now := v.Groups[group].Members; !slices.Contains(now, g.Members[0]) {
				t.Errorf("node %d has joined, and group %d has gone from %v to %v", id, group, g.Members, now)
			}
		}
		if all := load(v); all[id] != all[1] {
			t.Errorf("node %d has joined, and they have %v", id, all)
		}
	}
}

// TestNodesThatComeForDeadOnesGetGroups: new queues need some that have a leader.
func TestNodesThatComeForDeadOnesGetGroups(t *testing.T) {
	v := nodes("", "", "")
	settle(t, v)
	grown := nodes(make([]string, 6)...)
	grown.Groups, grown.Alive = v.Groups, map[uint64]bool{4: true, 5: true, 6: true}
	settle(t, grown)
	if all := load(grown); len(grown.Groups) != 12 || all[4] != 6 {
		t.Errorf("%d groups, %v", len(grown.Groups), all)
	}
}

// TestBalanceMovesNoGroupThatLacksCopies, however unlike two nodes are.
func TestBalanceMovesNoGroupThatLacksCopies(t *testing.T) {
	v := nodes("", "")
	on(v, 3, []uint64{1}, []uint64{1}, []uint64{1}, []uint64{1})
	if changed := Assign(v, Wishes{Even: true}); len(changed) != 0 {
		t.Errorf("%v are to change", changed)
	}
}

// TestWhatIsOnItsWayIsNotMovedOn to make the nodes more alike.
func TestWhatIsOnItsWayIsNotMovedOn(t *testing.T) {
	v := nodes("", "", "")
	v.Sizes = map[int]bool{1: true}
	settle(t, v)
	for id, g := range v.Groups {
		if g.Size == 1 {
			g.Members, g.From = []uint64{1}, 2
			v.Groups[id] = g
		}
	}
	if changed := Assign(v, Wishes{Even: true}); len(changed) != 0 {
		t.Errorf("%v are to change", changed)
	}
}

// TestLeadersMakeUpForGroupsOfOne, which only one node can lead.
func TestLeadersMakeUpForGroupsOfOne(t *testing.T) {
	v := nodes("", "", "")
	all := []uint64{1, 2, 3}
	on(v, 3, all, all, all, all)
	on(v, 1, []uint64{1}, []uint64{1})
	leads := map[uint64]int{}
	for _, node := range Leaders(v) {
		leads[node]++
	}
	if leads[1] != 2 || leads[2] != 2 || leads[3] != 2 {
		t.Errorf("leaders are %v", leads)
	}
}
