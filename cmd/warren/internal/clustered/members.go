package clustered

import (
	"cmp"
	"context"
	"errors"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/placement"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// wishes returns the current parameters of placement. Targets need format.V3: older versions would remove members beyond a group's size.
func (n *Node) wishes() placement.Wishes {
	w := placement.Wishes{Size: n.Size}
	if b := n.broker.Load(); n.Reconciles && b != nil && n.registry.View().Format >= format.V3 {
		w.Targets = b.TargetSizes(n.Target)
	}
	return w
}

// setMember adds or removes a group's member on a node. It returns when that is committed, and known here; the data follow later.
func (n *Node) setMember(ctx context.Context, group, node uint64, on bool) error {
	ctx, cancel := context.WithTimeout(ctx, giveAwayTime)
	defer cancel()
	for {
		v := n.registry.View()
		err := n.placeMember(ctx, v, group, node, on)
		if err != nil && !errors.Is(err, meta.ErrConflict) && !errors.Is(err, placement.ErrMoving) {
			return err
		}
		_, late := n.registry.Await(ctx, func(now *membership.View) bool { return now.Changed(v, group) })
		if err == nil || late != nil {
			return cmp.Or(err, late)
		}
	}
}

func (n *Node) placeMember(ctx context.Context, v *membership.View, group, node uint64, on bool) error {
	if v.Format < format.V3 {
		return membership.ErrNotFinalised
	}
	g, err := placement.AddMember(v, group, node)
	if !on {
		g, err = placement.DeleteMember(v, n.wishes(), group, node)
	}
	if err != nil {
		return err
	}
	return n.registry.Place(ctx, v, map[uint64]membership.Group{group: g})
}
