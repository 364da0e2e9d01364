package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/store/oplog"
)

// A recovery goes on with one copy. That no damage is known of that one is not enough, since a follower reads little.

// groupEra is a group in one of its eras.
type groupEra struct {
	Group uint64 `json:"group"`
	Era   uint64 `json:"era"`
}

// copyState is what a node has found by reading its copy of a group.
type copyState struct {
	Open    bool `json:"open"`
	Damaged bool `json:"damaged"`
}

func (s *API) readCopyHere(ctx context.Context, of groupEra) (copyState, error) {
	if err := s.Nodes.ReadCopy(ctx, of.Group, of.Era); err != nil {
		return copyState{}, err
	}
	damage := s.Damaged()[of.Group]
	open := slices.ContainsFunc(s.Nodes.Groups(), func(m cluster.GroupMember) bool { return m.Group == of.Group })
	return copyState{Open: open, Damaged: damage != nil && !errors.Is(damage, oplog.ErrOutdated)}, nil
}

// readCopy has a node read its copy. The first release cannot, so its copies count as intact.
func (q *request) readCopy(g *groupView, node uint64) (copyState, error) {
	if slices.ContainsFunc(q.Nodes.Nodes(), func(n cluster.Node) bool { return n.ID == node && n.FirstRelease }) {
		return copyState{Open: true}, nil
	}
	return q.askReadCopy.Of(q.Context(), node, groupEra{g.id, g.wanted.Era})
}

// recovering reports whether the last recovery of a group is complete or in progress. It has failed if damage keeps the kept copy closed.
func (q *request) recovering(g *groupView) bool {
	kept := g.wanted.Kept // never cleared, so it may date from an earlier recovery
	switch m := g.members[kept]; {
	case m == nil || m.state == "down":
		return false
	case g.leader != 0 || g.wanted.Alone != kept:
		return g.leader == kept
	case m.answers || slices.Contains(g.mute, kept):
		return len(m.Voters) < 2
	}
	found, err := q.readCopy(g, kept)
	return err != nil || found.Open || !found.Damaged
}

// survivor returns the node whose copy a recovery keeps: the one that the request names, or else an intact one that is as new as that of
// newest. If only an older copy is intact, either choice may lose messages, and the operator has to make it.
func (q *request) survivor(g *groupView, newest uint64) (uint64, error) {
	const choose = "name the node whose copy is to be kept: recover_group %d NODE, or keep=NODE"
	names := q.Names()
	holders := g.holders(names)
	if name := q.HTTP.URL.Query().Get("keep"); name != "" {
		if n, is := q.Named(name); is && (slices.Contains(holders, n.ID) || n.ID == g.runningReserve()) {
			return n.ID, nil
		}
		return 0, fmt.Errorf("%s is no running node with a copy of group %d", name, g.id)
	}
	if newest == g.runningReserve() { // a repeated command must not choose it while the kept node merely restarts
		return 0, fmt.Errorf("%s has a copy from before the last recovery, without the messages confirmed since. If that of %s is lost for good, "+choose,
			names(newest), names(g.wanted.Kept), g.id)
	}
	if len(holders) == 1 {
		return newest, nil
	}
	for _, node := range holders {
		switch found, err := q.readCopy(g, node); {
		case err != nil:
			return 0, fmt.Errorf("%s has the newest copy, and %s has not checked its own for damage in time. Try again, or "+choose, names(newest), names(node), g.id)
		case found.Damaged || !found.Open:
		case g.newestFirst(newest, node) == 0:
			return node, nil
		default:
			return 0, fmt.Errorf("the copy on %s, up to entry %d, is damaged; that on %s, up to entry %d, is intact but older. Save their data directories, then "+choose,
				names(newest), g.members[newest].Last, names(node), g.members[node].Last, g.id)
		}
	}
	return newest, nil
}

// holders returns the running nodes that have a copy of the current era, the newest first.
func (g *groupView) holders(names func(uint64) string) []uint64 {
	list := slices.DeleteFunc(g.sorted(names), func(node uint64) bool { return !g.members[node].holds() || g.members[node].state == "down" })
	slices.SortStableFunc(list, g.newestFirst)
	return list
}

func (g *groupView) newestFirst(a, b uint64) int {
	return compareLogs(&g.members[b].GroupMember, &g.members[a].GroupMember)
}

// reserveFor returns the node with the newest copy besides that of survivor; 0 if there is none.
func (g *groupView) reserveFor(survivor uint64, names func(uint64) string) uint64 {
	for _, node := range append(g.holders(names), g.wanted.Reserve) {
		if node != survivor {
			return node
		}
	}
	return 0
}

// runningReserve returns the node that has a copy in reserve, if it runs; otherwise 0.
func (g *groupView) runningReserve() uint64 {
	if m := g.members[g.wanted.Reserve]; m == nil || m.state == "down" || m.answers {
		return 0
	}
	return g.wanted.Reserve
}
