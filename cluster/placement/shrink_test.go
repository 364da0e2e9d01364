package placement

import (
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
)

// TestAGroupThatShrinksKeepsItsLiveCopies: two nodes of five are lost, and the first of them is forgotten.
func TestAGroupThatShrinksKeepsItsLiveCopies(t *testing.T) {
	for dead := uint64(1); dead <= 4; dead++ {
		v := nodes("", "", "", "")
		v.Groups[1], v.Alive[dead] = membership.Group{Members: []uint64{1, 2, 3, 4, 5}, Size: 5}, false
		if g := Assign(v, Wishes{})[1]; len(g.Members) != 3 || v.Living(g.Members) != 3 {
			t.Errorf("node %d is dead, and the group is to be on %v", dead, g.Members)
		}
	}
}

func TestAGroupThatShrinksKeepsItsZones(t *testing.T) {
	v := nodes("a", "a", "b", "c")
	v.Groups[1] = membership.Group{Members: []uint64{1, 2, 3, 4, 5}, Size: 5}
	if g := Assign(v, Wishes{})[1]; !sameNodes(g.Members, []uint64{1, 3, 4}) {
		t.Errorf("the group is to be on %v", g.Members)
	}
}

func TestAGroupThatShrinksLeavesAVacatedNode(t *testing.T) {
	v := nodes("", "", "", "")
	v.Groups[1], v.Vacated = membership.Group{Members: []uint64{1, 2, 3, 4, 5}, Size: 5}, map[uint64]bool{1: true}
	if g := Assign(v, Wishes{})[1]; !sameNodes(g.Members, []uint64{2, 3, 4}) {
		t.Errorf("the group is to be on %v", g.Members)
	}
}

// TestAGroupThatShrinksToOneCopyNeedsTheOtherNode: the remaining member may not have everything yet.
func TestAGroupThatShrinksToOneCopyNeedsTheOtherNode(t *testing.T) {
	v := nodes("", "")
	v.Groups[1] = membership.Group{Members: []uint64{1, 2}, Size: 1}
	if g := Assign(v, Wishes{})[1]; g.From != 2 {
		t.Errorf("by the controller: %+v", g)
	}
	if g, err := DeleteMember(v, Wishes{}, 1, 2); err != nil || g.From != 2 {
		t.Errorf("by an operator: %+v, %v", g, err)
	}
}

// TestNoGroupBeginsOrIsLeftUnderStrength: node 4 was forgotten, and node 3, which could take its place, is down.
func TestNoGroupBeginsOrIsLeftUnderStrength(t *testing.T) {
	v := nodes("", "", "")
	v.Groups[1], v.Alive[3] = membership.Group{Members: []uint64{1, 2, 4}, Size: 3}, false
	if changed := Assign(v, Wishes{}); len(changed) > 0 {
		t.Errorf("%+v", changed)
	}
}
