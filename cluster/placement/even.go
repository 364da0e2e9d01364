package placement

import (
	"cmp"
	"maps"
	"slices"
)

// even moves one member to a node that has less to do, if that leaves the group in as many zones: so that the groups of each
// size are spread, and where they are, all of them.
func (a *assignment) even() {
	sizes := slices.Sorted(maps.Keys(a.count))
	for _, size := range sizes {
		if a.relieve(a.sized[size], func(from, to uint64) bool { return a.move(size, from, to) }) {
			return
		}
	}
	a.relieve(a.load, func(from, to uint64) bool {
		return slices.ContainsFunc(sizes, func(size int) bool { // those of which it has more: else they would move back next time
			return a.sized[size][from] > a.sized[size][to] && a.move(size, from, to)
		})
	})
}

// relieve has a member moved away from a node that has at least two more than another, those with the most first: within its zone, or, if a
// group can do with that, to another zone. It tells whether one was.
func (a *assignment) relieve(load map[uint64]int, move func(from, to uint64) bool) bool {
	byLoad := slices.SortedFunc(slices.Values(a.nodes), func(x, y uint64) int { return cmp.Or(cmp.Compare(load[y], load[x]), cmp.Compare(x, y)) })
	least, all := map[string]uint64{}, uint64(0) // that can take something, in each zone and in all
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

// move moves a member of the first group of a size that can do with it, and tells whether there is one. Groups that have one copy only for want
// of nodes stay: a second node may be gone again tomorrow, and with a third they are everywhere.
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
		if a.zones(members) >= a.zones(g.Members) {
			a.put(id, size, members)
			return true
		}
	}
	return false
}

func (a *assignment) zones(members []uint64) int {
	zones := map[string]bool{}
	for _, m := range members {
		zones[a.view.Nodes[m].Zone] = true
	}
	return len(zones)
}
