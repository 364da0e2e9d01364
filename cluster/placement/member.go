package placement

import (
	"errors"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/cluster/membership"
)

// Errors of AddMember and DeleteMember.
var (
	ErrMoving = errors.New("the group's only copy is on its way to other nodes: repeat the command when list_groups shows it there")
	ErrLast   = errors.New("last_node")
)

// AddMember returns a group with an additional member on a node. The member stays although it exceeds the group's size.
func AddMember(v *membership.View, id, node uint64) (membership.Group, error) {
	g := v.Groups[id]
	switch {
	case slices.Contains(g.Members, node):
		return g, nil
	case !v.Nodes[node].Backend || !v.Alive[node] || v.Drained[node]:
		return g, fmt.Errorf("node %s takes no queues: it is down, drained, or a frontend", v.Nodes[node].Name)
	case v.Vacated[node]:
		return g, fmt.Errorf("node %s takes no queues since it was shrunk: grow gives it replicas again", v.Nodes[node].Name)
	case len(g.Members) >= MaxSize:
		return g, fmt.Errorf("group %d has %d members, which is the most", id, MaxSize)
	}
	if len(g.Members) == 1 && g.From == 0 {
		g.From = g.Members[0]
	}
	setMembers(v, &g, with(g.Members, node))
	g.Added, g.Barred = with(g.Added, node), except(g.Barred, node)
	return g, nil
}

// DeleteMember returns a group without its member on a node, and bars that node from the group. Other queues share the group, so it keeps
// at least the quorum of its size, and a live majority. A dead target counts for no majority, and need not arrive first.
func DeleteMember(v *membership.View, w Wishes, id, node uint64) (membership.Group, error) {
	g := v.Groups[id]
	left, a := except(g.Members, node), newAssignment(v, w)
	cancels := g.Awaits(node) && !v.Alive[node] && 2*v.Living(g.Voters) > len(g.Voters)
	switch least := a.reachable(a.sizeOf(&g))/2 + 1; {
	case len(left) == len(g.Members):
		return g, nil
	case len(left) == 0:
		return g, ErrLast
	case g.From != 0 && !cancels:
		return g, ErrMoving
	case len(left) < least:
		return g, fmt.Errorf("the queues of group %d need %d members at least: add one first", id, least)
	case cancels:
	case 2*v.Living(left) <= len(left):
		return g, fmt.Errorf("group %d would have no running majority", id)
	case 2*v.Living(g.Members) <= len(g.Members): // the present members must agree to the change
		return g, fmt.Errorf("group %d has no running majority: start its nodes or, if they are lost, use recover_group", id)
	}
	if len(left) == 1 && !cancels {
		g.From = node // the remaining member may not have everything yet
	}
	setMembers(v, &g, left)
	g.Added, g.Barred = except(g.Added, node), with(g.Barred, node)
	return g, nil
}

// with returns nodes plus one node; except returns them minus one. Neither modifies its argument.
func with(nodes []uint64, node uint64) []uint64 { return append(except(nodes, node), node) }

func except(nodes []uint64, node uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(nodes), func(id uint64) bool { return id == node })
}
