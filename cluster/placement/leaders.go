package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
)

// Leaders are who should lead the groups: each is given to the member that leads least so far, so that every node leads as many
// as the others, but for groups of which an operator has said who leads. Nodes that are to be spared lead nothing that others
// can, and nodes outside the zones that are to lead nothing that those inside can. Whether a member lives makes no difference: it comes back.
func Leaders(v *membership.View) map[uint64]uint64 {
	list, leads := map[uint64]uint64{}, map[uint64]int{}
	ids := slices.Sorted(maps.Keys(v.Groups))
	for _, id := range ids {
		if g := v.Groups[id]; slices.Contains(g.Members, g.Prefer) && !v.Spared(g.Prefer) {
			list[id] = g.Prefer
			leads[g.Prefer]++
		}
	}
	choice := func(id uint64) int { return min(len(v.Groups[id].Members), 2) } // groups that only one node can lead come first: the others make up for them
	slices.SortStableFunc(ids, func(x, y uint64) int { return cmp.Compare(choice(x), choice(y)) })
	for _, id := range ids {
		members := v.Groups[id].Members
		if len(members) == 0 || list[id] != 0 {
			continue
		}
		turn := func(i int) int { return (i + len(members) - int(id%uint64(len(members)))) % len(members) }
		best := 0
		for i := range members {
			if cmp.Or(cmp.Compare(rank(v, members[i]), rank(v, members[best])), cmp.Compare(leads[members[i]], leads[members[best]]), cmp.Compare(turn(i), turn(best))) < 0 {
				best = i
			}
		}
		list[id] = members[best]
		leads[members[best]]++
	}
	return list
}

// rank is how late a node's turn to lead comes: it is spared, or in a zone that is not to lead. Nodes of the format before know nothing of zones
// that lead, and would take back what is given away.
func rank(v *membership.View, node uint64) int {
	switch {
	case v.Spared(node):
		return 2
	case v.Format >= format.V3 && !v.Nodes[node].Leads:
		return 1
	}
	return 0
}
