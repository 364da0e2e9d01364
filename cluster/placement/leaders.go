package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
)

// Leaders returns the desired leader of each group. An operator's preference comes first. Every other group goes to the member that leads
// the fewest so far, so that all nodes lead equally many. Spared nodes, and nodes outside the leading zones, lead only groups that no
// better node can. Whether a member is alive makes no difference: it is expected back.
func Leaders(v *membership.View) map[uint64]uint64 {
	list, leads := map[uint64]uint64{}, map[uint64]int{}
	ids := slices.Sorted(maps.Keys(v.Groups))
	for _, id := range ids {
		if g := v.Groups[id]; slices.Contains(g.Members, g.Prefer) && !v.Spared(g.Prefer) {
			list[id] = g.Prefer
			leads[g.Prefer]++
		}
	}
	choice := func(id uint64) int { return min(len(v.Groups[id].Members), 2) } // groups that only one node can lead come first; the others even out the result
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

// rank orders the candidates for leadership, lowest first: ordinary nodes, nodes outside the leading zones, spared nodes. Zones count only
// from format.V3: older nodes do not know of leading zones, and would take the leadership back.
func rank(v *membership.View, node uint64) int {
	switch {
	case v.Spared(node):
		return 2
	case v.Format >= format.V3 && !v.Nodes[node].Leads:
		return 1
	}
	return 0
}
