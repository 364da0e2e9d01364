package placement

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
)

// byHand changes group 1 as an operator does, and lets the cluster come to rest. A negative node is deleted.
func byHand(t *testing.T, v *membership.View, node int) error {
	t.Helper()
	g, err := AddMember(v, 1, uint64(node))
	if node < 0 {
		g, err = DeleteMember(v, Wishes{}, 1, uint64(-node))
	}
	if err == nil {
		g.From = 0
		v.Groups[1] = g
		settle(t, v)
	}
	return err
}

func TestMembersByHand(t *testing.T) {
	for _, c := range []struct {
		what          string
		nodes         int
		before, steps []int
		after         []uint64
		refused       bool
	}{
		{"one more stays", 4, []int{1, 2, 3}, []int{4}, []uint64{1, 2, 3, 4}, false},
		{"a replica is moved", 5, []int{1, 2, 3}, []int{5, -1}, []uint64{2, 3, 5}, false},
		{"one that is deleted is replaced", 4, []int{1, 2, 3}, []int{-1}, []uint64{2, 3, 4}, false},
		{"or not, if there is no other node", 3, []int{1, 2, 3}, []int{-1}, []uint64{2, 3}, false},
		{"and added again", 3, []int{1, 2, 3}, []int{-1, 1}, []uint64{1, 2, 3}, false},
		{"two of three stay", 3, []int{1, 2, 3}, []int{-1, -2}, []uint64{2, 3}, true},
		{"the only copy is moved", 3, []int{1}, []int{2, -1}, []uint64{2}, false},
		{"the only copy stays", 3, []int{1}, []int{-1}, []uint64{1}, true},
	} {
		v, g := nodes(make([]string, c.nodes)...), membership.Group{Size: len(c.before)}
		for _, node := range c.before {
			g.Members = append(g.Members, uint64(node))
		}
		v.Groups[1] = g
		var err error
		for _, node := range c.steps {
			err = errors.Join(err, byHand(t, v, node))
		}
		if got := v.Groups[1].Members; !sameNodes(got, c.after) || (err != nil) != c.refused {
			t.Errorf("%s: %v, %v", c.what, got, err)
		}
	}
}

func TestADeletedMemberCostsNoMajority(t *testing.T) {
	v := nodes("", "", "")
	v.Groups[1], v.Alive[3] = membership.Group{Members: []uint64{1, 2, 3}, Size: 3}, false
	if byHand(t, v, -1) == nil || byHand(t, v, -3) != nil {
		t.Errorf("%+v", v.Groups[1])
	}
}

// TestNoChangeOfMembersThatWouldNotTakeEffect is reported as done.
func TestNoChangeOfMembersThatWouldNotTakeEffect(t *testing.T) {
	v := nodes("", "", "")
	v.Groups[1], v.Alive[3] = membership.Group{Members: []uint64{1, 3}, Added: []uint64{3}, Size: 1}, false
	v.Vacated = map[uint64]bool{2: true}
	if g, err := DeleteMember(v, Wishes{}, 1, 3); err == nil {
		t.Errorf("one of two members decides: %+v", g)
	}
	if g, err := AddMember(v, 1, 2); err == nil {
		t.Errorf("a node that was shrunk gets a member: %+v", g)
	}
}

// TestShrinkingDropsWhatIsBeyondTheSize, so that grow and shrink replace a node, and two nodes can become one.
func TestShrinkingDropsWhatIsBeyondTheSize(t *testing.T) {
	for _, g := range []membership.Group{{Members: []uint64{1, 2, 3, 4}, Added: []uint64{4}, Size: 3}, {Members: []uint64{1, 2}, Size: 3}} {
		v := nodes(make([]string, len(g.Members))...)
		v.Groups[1], v.Vacated = g, map[uint64]bool{1: true}
		settle(t, v)
		if got := v.Groups[1].Members; !sameNodes(got, g.Members[1:]) {
			t.Errorf("%v become %v", g.Members, got)
		}
	}
}

// TestAGroupGrowsToItsTarget, as far as there are nodes, and stays so when the target goes.
func TestAGroupGrowsToItsTarget(t *testing.T) {
	v := nodes("", "", "", "", "")
	settle(t, v)
	maps.Copy(v.Groups, Assign(v, Wishes{Targets: map[uint64]int{1: 7}}))
	settle(t, v)
	if got := slices.Sorted(slices.Values(v.Groups[1].Members)); len(got) != 5 || len(v.Groups[2].Members) != 3 {
		t.Errorf("%v", v.Groups)
	}
}
