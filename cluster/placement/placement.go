// Package placement owns the decision which nodes hold which groups. It is deterministic: the same cluster gives the same answer.
package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
)

// Sizes of groups.
const (
	DefaultSize = 3
	// MaxSize is the largest size: every further copy slows a group down, and each size has its own groups.
	MaxSize = 7
	// perNode is the number of groups of the default size for each backend node. Other sizes have one for each.
	perNode = 2
)

// Round returns the group size for queues that are to be on this many nodes. An even number is rounded up, because the even member raises
// the quorum without tolerating another failure.
func Round(size int) int { return min(max(size, 1)|1, MaxSize) }

// Reachable returns how many members a group of a size should have if this many nodes hold groups.
func Reachable(size, nodes int) int {
	size = min(size, nodes)
	if size%2 == 0 {
		size--
	}
	return size
}

// Wishes are the settings of the placement.
type Wishes struct {
	Size int  // members of a group without a size of its own. Default DefaultSize
	Even bool // if nothing else changes, move one member to a less loaded node
	// Targets are member counts that groups grow to, whatever their size. Members gained this way stay, as if an operator had added them.
	Targets map[uint64]int
}

// Assign returns the new records of the groups that are to change. A member on a node of the cluster stays, alive or not. A member is
// replaced if its node was forgotten; if its node is vacated and another can take its place; or if its node is drained and has the only
// copy. Members are spread over zones first, then evenly over nodes, both for each group size and in total.
func Assign(v *membership.View, w Wishes) map[uint64]membership.Group {
	a := newAssignment(v, w)
	if len(a.nodes) == 0 {
		return nil
	}
	for _, id := range a.ids {
		a.mend(id)
	}
	arrived := a.arrived()
	a.add(a.size, perNode*arrived)
	for _, size := range slices.Sorted(maps.Keys(v.Sizes)) {
		a.add(Round(size), arrived)
	}
	if len(a.changed) == 0 && w.Even {
		a.even()
	}
	return a.changed
}

// Anew returns the nodes on which a group that has lost all copies can start a new era: as many live nodes as it is to have members, and an odd number.
func Anew(v *membership.View, w Wishes, group uint64) []uint64 {
	a := newAssignment(v, w)
	g := v.Groups[group]
	size := a.sizeOf(&g)
	for _, node := range g.Members {
		a.addLoad(node, size, -1)
	}
	members := a.fill(nil, nil, size, size)
	return members[:max(Reachable(size, len(members)), 0)]
}

// assignment is a placement decision in progress.
type assignment struct {
	view    *membership.View
	nodes   []uint64 // that hold groups
	ids     []uint64 // of the existing groups
	size    int      // of groups without a size of their own
	targets map[uint64]int
	load    map[uint64]int
	sized   map[int]map[uint64]int // load, by the size of groups
	count   map[int]int            // groups of a size
	changed map[uint64]membership.Group
}

func newAssignment(v *membership.View, w Wishes) *assignment {
	a := &assignment{
		view: v, size: Round(cmp.Or(w.Size, DefaultSize)), targets: w.Targets, ids: slices.Sorted(maps.Keys(v.Groups)), load: map[uint64]int{}, sized: map[int]map[uint64]int{},
		count: map[int]int{}, changed: map[uint64]membership.Group{},
	}
	for _, id := range slices.Sorted(maps.Keys(v.Nodes)) {
		if v.Nodes[id].Backend {
			a.nodes = append(a.nodes, id)
		}
	}
	for _, g := range v.Groups {
		a.count[a.sizeOf(&g)]++
		for _, node := range g.Members {
			a.addLoad(node, a.sizeOf(&g), 1)
		}
	}
	return a
}

func (a *assignment) sizeOf(g *membership.Group) int { return cmp.Or(g.Size, a.size) }

// addLoad adds more, which may be negative, to a node's count of members.
func (a *assignment) addLoad(node uint64, size, more int) {
	if a.sized[size] == nil {
		a.sized[size] = map[uint64]int{}
	}
	a.load[node] += more
	a.sized[size][node] += more
}

func (a *assignment) reachable(size int) int { return Reachable(size, len(a.nodes)) }

// arrived counts the nodes that are alive or hold a group. The groups for a new node are created only once it can take them. Otherwise
// other groups, with messages, would later move to it.
func (a *assignment) arrived() (count int) {
	for _, id := range a.nodes {
		if a.view.Alive[id] || a.load[id] > 0 {
			count++
		}
	}
	return count
}

// add creates groups of a size until there are count.
func (a *assignment) add(size, count int) {
	next := uint64(1)
	if len(a.ids) > 0 {
		next = a.ids[len(a.ids)-1] + 1
	}
	for a.changed[next].Size != 0 {
		next++
	}
	for ; a.count[size] < count; a.count[size]++ {
		members := a.fill(nil, nil, size, a.reachable(size))
		if len(members) < a.reachable(size) {
			return // too few are alive: a group must not begin under strength
		}
		a.changed[next] = membership.Group{Members: members, First: slices.Clone(members), Size: size}
		next++
	}
}

// mend replaces members on forgotten nodes, and fills the group up. A group grows in one step to an odd number of members.
func (a *assignment) mend(id uint64) {
	g := a.view.Groups[id]
	size := a.sizeOf(&g)
	want := a.reachable(size)
	most := want
	if want == 1 && size > 1 {
		most = 2 // two tolerate no more failures than one, but store the messages twice
	}
	members := among(g.Members, a.nodes)
	for len(members) > most && len(among(g.Added, members)) == 0 {
		members = a.without(members, size)
	}
	if want == 1 && a.onlyOnDrained(&g, members) {
		if others := a.fill(nil, g.Barred, size, 1); len(others) > 0 {
			a.addLoad(members[0], size, -1)
			members = others
		}
	}
	members = a.fill(members, g.Barred, size, want)
	if len(members) == 0 || len(members) < len(g.Members) && len(members) < want {
		members = slices.Clone(g.Members)
	}
	sized := len(members)
	if target := a.targets[id]; target > 0 {
		want = max(want, a.reachable(Round(target)))
		members = a.fill(members, g.Barred, size, want)
	}
	a.put(id, size, a.vacate(&g, members, size, want), members[sized:]...)
}

// among returns those of nodes that are in members.
func among(nodes, members []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(nodes), func(node uint64) bool { return !slices.Contains(members, node) })
}

// vacate replaces one member on a vacated node, or drops it if the others are alive and as many as the group needs. A group without a
// live member stays: only its record shows where its messages are.
func (a *assignment) vacate(g *membership.Group, members []uint64, size, want int) []uint64 {
	at := slices.IndexFunc(members, func(node uint64) bool { return a.view.Vacated[node] })
	if at < 0 || g.From != 0 || a.view.Living(members) == 0 {
		return members
	}
	others := slices.Delete(slices.Clone(members), at, at+1)
	if len(members) == len(g.Members) && a.view.Living(others) >= want {
		a.addLoad(members[at], size, -1)
		return others
	}
	next := a.best(others, g.Barred, size)
	if next == 0 || a.view.Vacated[next] {
		return members
	}
	a.addLoad(members[at], size, -1)
	a.addLoad(next, size, 1)
	return append(others, next)
}

// onlyOnDrained reports whether a group's only copy is on a drained node that can still hand it over.
func (a *assignment) onlyOnDrained(g *membership.Group, members []uint64) bool {
	return len(members) == 1 && g.From == 0 && !g.Awaits(members[0]) && a.view.Drained[members[0]] && a.view.Alive[members[0]]
}

// put records a group's new members, if they differ, and which of them are added beyond its size.
func (a *assignment) put(id uint64, size int, members []uint64, added ...uint64) {
	g := a.view.Groups[id]
	if g.Size == size && slices.Equal(members, g.Members) {
		return
	}
	if len(g.Members) == 1 && g.From == 0 && !slices.Equal(members, g.Members) {
		g.From = g.Members[0]
	}
	if len(g.Members) == 2 && len(members) == 1 && g.From == 0 { // the remaining member may not have everything yet
		if gone := except(g.Members, members[0])[0]; a.view.Alive[gone] {
			g.From = gone
		}
	}
	g.Size = size
	setMembers(a.view, &g, members)
	if g.Added = among(slices.Concat(g.Added, added), members); len(g.Added) == 0 {
		g.Added = nil
	}
	a.changed[id] = g
}

// setMembers changes the members of a group, and remembers those that vote and those that are to leave.
func setMembers(v *membership.View, g *membership.Group, members []uint64) {
	if v.Format >= format.V3 { // leaders of the first release would never clear them
		g.Voters = g.Holders()
		g.Former = slices.DeleteFunc(slices.Concat(g.Former, g.Members), func(node uint64) bool { return slices.Contains(members, node) })
	}
	g.Members = members
}

// without removes a member: a dead one first, then one in the most crowded zone, then the one on the most loaded node.
func (a *assignment) without(members []uint64, size int) []uint64 {
	most := slices.MaxFunc(members, func(x, y uint64) int {
		return cmp.Or(cmp.Compare(a.view.Living([]uint64{y}), a.view.Living([]uint64{x})),
			cmp.Compare(a.inZone(members, x), a.inZone(members, y)), cmp.Compare(a.load[x], a.load[y]), cmp.Compare(x, y))
	})
	a.addLoad(most, size, -1)
	return slices.DeleteFunc(members, func(node uint64) bool { return node == most })
}

// fill adds members on nodes that are alive and not drained. It prefers zones without a member, then the least loaded nodes.
func (a *assignment) fill(members, barred []uint64, size, count int) []uint64 {
	for len(members) < count {
		best := a.best(members, barred, size)
		if best == 0 {
			return members
		}
		a.addLoad(best, size, 1)
		members = append(members, best)
	}
	return members
}

// best returns the node for a group's next member; 0 if there is none.
func (a *assignment) best(members, barred []uint64, size int) (best uint64) {
	for _, id := range a.nodes {
		if slices.Contains(members, id) || slices.Contains(barred, id) || !a.view.Alive[id] || a.view.Drained[id] {
			continue
		}
		if best == 0 || a.before(members, size, id, best) {
			best = id
		}
	}
	return best
}

// before reports whether x is the better addition.
func (a *assignment) before(members []uint64, size int, x, y uint64) bool {
	if a.view.Vacated[x] != a.view.Vacated[y] {
		return a.view.Vacated[y]
	}
	return cmp.Or(cmp.Compare(a.inZone(members, x), a.inZone(members, y)),
		cmp.Compare(a.sized[size][x], a.sized[size][y]), cmp.Compare(a.load[x], a.load[y])) < 0
}

func (a *assignment) inZone(members []uint64, node uint64) (count int) {
	for _, m := range members {
		if a.view.Nodes[m].Zone == a.view.Nodes[node].Zone {
			count++
		}
	}
	return count
}
