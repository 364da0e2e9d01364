package broker

import (
	"context"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/topology"
)

// forgetFormer removes the queues that went with an earlier life of this node, and the exchanges that had one behind them. A node that is killed leaves
// them in the metadata until its lease ends. If it is back before that, whoever declares one anew would be told that it is there, and lose it with
// the lease.
func (b *Broker) forgetFormer(ctx context.Context) {
	queues := map[string][]uint64{} // by vhost
	var behind []*topology.Queue
	for q := range b.editor.Catalog().Machines {
		switch {
		case ownerOf(q.Group) != b.config.Node:
		case q.Hidden():
			behind = append(behind, q)
		default:
			queues[q.VHost] = append(queues[q.VHost], q.ID)
		}
	}
	for vhost, ids := range queues {
		if err := b.editor.DeleteQueues(ctx, vhost, ids, nil); err != nil {
			b.config.Logger.Error().Err(err).Int("queues", len(ids)).Msg("queues that went with this node could not be deleted; that is tried again")
			b.editor.DeleteLater(vhost, ids)
		}
	}
	for _, q := range behind {
		if err := b.editor.DeleteExchange(ctx, q.VHost, q.Name, false, auth.System, nil); err != nil {
			b.config.Logger.Error().Err(err).Str("exchange", q.Name).Msg("an exchange that went with this node could not be deleted: it goes with the node's old lease")
		}
	}
}
