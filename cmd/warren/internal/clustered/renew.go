package clustered

import (
	"context"
	"fmt"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/placement"
)

// renew starts a new era of a group that has lost its majority: with the data of one node, or, if survivor is 0, empty on live nodes. No
// node in lost may be alive or reachable, and the group must still be in era.
func (n *Node) renew(ctx context.Context, group, era, survivor, reserve uint64, lost []uint64) error {
	v := n.registry.View()
	if v.Groups[group].Era != era {
		return fmt.Errorf("group %d has just begun anew: look again", group)
	}
	for _, id := range lost {
		if n.living.reachable(id) {
			return fmt.Errorf("node %d is shown as down, but can be reached: stop it first", id)
		}
	}
	var first []uint64
	if survivor == 0 {
		if first = placement.Anew(v, placement.Wishes{Size: n.Size}, group); len(first) == 0 {
			return fmt.Errorf("there is no running node on which group %d could begin anew", group)
		}
	}
	if err := n.registry.RenewWithReserve(ctx, v, group, survivor, reserve, first, lost); err != nil {
		return err
	}
	what := "a group that has lost most of its members is to go on with what one node has: confirmed messages that only the others had are lost"
	if survivor == 0 {
		what = "a group of which nothing is left is to begin anew with nothing: its messages are lost"
	}
	n.Logger.Warn().Uint64("group", group).Uint64("kept", survivor).Uints64("lost", lost).Uints64("first", first).Msg(what)
	n.wakeController()
	return nil
}

// readCopy implements cluster.Cluster.ReadCopy.
func (n *Node) readCopy(ctx context.Context, group, era uint64) error {
	if !n.arranged.awaitEras(ctx, &membership.View{Groups: map[uint64]membership.Group{group: {Era: era}}}) {
		return ctx.Err()
	}
	read := make(chan struct{})
	n.host.Search([]uint64{group}, func() { close(read) })
	select {
	case <-read:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
