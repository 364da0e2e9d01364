package placement

import (
	"cmp"
	"maps"
	"slices"
)

// even moves one member: to spread its group over more zones, or else to a less loaded node, provided that the group stays as well spread.
// It first balances the groups of each size and, once those are balanced, all groups together.
func (a *assignment) even() {
	if a.allHaveZones() && slices.ContainsFunc(a.ids, a.spread) {
		return
	}
	sizes := slices.Sorted(maps.Keys(a.count))
	for _, size := range sizes {
		if a.relieve(a.sized[size], func(from, to uint64) bool { return a.move(size, from, to) }) {
			return
		}
	}
	a.relieve(a.load, func(from, to uint64) bool {
		return slices.ContainsFunc(sizes, func(size int) bool { // only sizes of which it has more: otherwise they would move back next time
			return a.sized[size][from] > a.sized[size][to] && a.move(size, from, to)
		})
	})
}

// allHaveZones is false while zones are being set node by node: spreading then would pile all groups on the first few.
func (a *assignment) allHaveZones() bool {
	return !slices.ContainsFunc(a.nodes, func(node uint64) bool { return a.view.Nodes[node].Zone == "" })
}

// spread moves a member of a group to a zone that has at least two fewer of them, whatever the loads. It reports whether it did.
func (a *assignment) spread(id uint64) bool {
	g := a.view.Groups[id]
	if a.crowding(g.Members) == len(g.Members) || g.From != 0 || a.view.Living(g.Members) < len(g.Members) {
		return false
	}
	size := a.sizeOf(&g)
	to := a.best(g.Members, g.Barred, size)
	crowded := slices.DeleteFunc(slices.Clone(g.Members), func(node uint64) bool {
		return slices.Contains(g.Added, node) || a.inZone(g.Members, node) < a.inZone(g.Members, to)+2
	})
	if to == 0 || a.view.Vacated[to] || len(crowded) == 0 {
		return false
	}
	from := slices.MaxFunc(crowded, func(x, y uint64) int { return cmp.Or(cmp.Compare(a.load[x], a.load[y]), cmp.Compare(x, y)) })
	a.put(id, size, with(except(g.Members, from), to))
	return true
}

// relieve moves a member away from a node that has at least two more than another, trying the most loaded nodes first. The target is in the
// same zone or, if a group permits it, in another. It reports whether it moved one.
func (a *assignment) relieve(load map[uint64]int, move func(from, to uint64) bool) bool {
	byLoad := slices.SortedFunc(slices.Values(a.nodes), func(x, y uint64) int { return cmp.Or(cmp.Compare(load[y], load[x]), cmp.Compare(x, y)) })
	least, all := map[string]uint64{}, uint64(0) // least loaded eligible node, in each zone and overall
	for _, node := range byLoad {
		if a.view.Alive[node] && !a.view.Drained[node] && !a.view.Vacated[node] {
			least[a.view.Nodes[node].Zone], all = node, node
		}
	}
	for _, from := range byLoad {
		for _, to := range []uint64{least[a.view.Nodes[from].Zone], all} {
			if to != 0 && load[from]-load[to] >= 2 && move(from, to) {
				return true
			}
		}
	}
	return false
}

// move moves a member of the first eligible group of a size, and reports whether there was one. Groups that have one copy only for lack of
// nodes stay: a second node may be temporary, and with a third they are on all nodes.
func (a *assignment) move(size int, from, to uint64) bool {
	if !a.view.Alive[from] || size > 1 && a.reachable(size) == 1 {
		return false
	}
	for _, id := range a.ids {
		g := a.view.Groups[id]
		at := slices.Index(g.Members, from)
		if at < 0 || a.sizeOf(&g) != size || g.From != 0 || slices.Contains(g.Members, to) ||
			slices.Contains(g.Added, from) || slices.Contains(g.Barred, to) {
			continue
		}
		members := slices.Clone(g.Members)
		members[at] = to
		if a.crowding(members) <= a.crowding(g.Members) {
			a.put(id, size, members)
			return true
		}
	}
	return false
}

// crowding counts the pairs of members that share a zone, in both orders, and each member with itself.
func (a *assignment) crowding(members []uint64) (pairs int) {
	for _, node := range members {
		pairs += a.inZone(members, node)
	}
	return pairs
}
