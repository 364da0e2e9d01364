package membership

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// Holders returns the nodes that are known to have a copy of a group.
func (g *Group) Holders() []uint64 {
	if len(g.Voters) > 0 {
		return g.Voters
	}
	return g.Members
}

// Awaits reports whether a node is a target of the group's move: a member that is not known to vote yet.
func (g *Group) Awaits(node uint64) bool {
	return slices.Contains(g.Members, node) && !slices.Contains(g.Holders(), node)
}

// Needs returns, in order, the groups that may lose messages with a node: those of Alone and, since format.V3, those whose other holders
// have all been forgotten.
func (v *View) Needs(node uint64) []uint64 {
	groups, _ := v.without(node)
	return groups
}

// without is Needs, with guards that hold while each other group of the node keeps a holder: its last two may be removed at the same time.
func (v *View) without(node uint64) (needing []uint64, guards []meta.Guard) {
	needing = v.Alone(node)
	if v.Format < format.V3 {
		return needing, nil
	}
	staying := map[uint64]meta.Guard{}
	for id, g := range v.Groups {
		holders := g.Holders()
		if !slices.Contains(holders, node) {
			continue
		}
		if at := slices.IndexFunc(holders, func(other uint64) bool { return other != node && v.Nodes[other].ID != 0 }); at >= 0 {
			staying[holders[at]] = v.guard(knownPrefix + v.Nodes[holders[at]].UUID)
		} else {
			needing = append(needing, id)
		}
	}
	slices.Sort(needing)
	return slices.Compact(needing), slices.Collect(maps.Values(staying))
}
