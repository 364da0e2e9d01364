package broker

import (
	"context"

	"github.com/warrenmq/warren/broker/topology"
)

// dropPreviousLife deletes the queues that ended with an earlier life of this node, and the exchanges that were backed by such a queue. A
// killed node leaves them in the metadata until its lease expires. If it restarts before that, a client that declares one again would be
// told that it exists, and then lose it when the lease expires.
func (b *Broker) dropPreviousLife(ctx context.Context) {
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
			for _, id := range ids {
				b.groups.former.Store(id, true)
			}
		}
	}
	for _, q := range behind {
		if err := b.editor.DeleteExchangeOf(ctx, q); err != nil {
			b.config.Logger.Error().Err(err).Str("exchange", q.Name).Msg("an exchange that went with this node could not be deleted: it goes with the node's old lease")
		}
	}
}
