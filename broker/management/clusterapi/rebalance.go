package clusterapi

import (
	"context"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/topology"
)

// rebalance transfers groups to their preferred leaders. Nodes also do this by themselves, one group at a time.
func (q *request) rebalance() (*api.Answer, error) {
	wish := api.Object{}
	for _, key := range []string{"type", "vhost_pattern", "queue_pattern"} {
		if value := q.HTTP.URL.Query().Get(key); value != "" {
			wish[key] = value
		}
	}
	groups, err := q.groupsHolding(wish, func(one *topology.Queue) bool { return wish["type"] == nil || wish["type"] == one.Type })
	if err != nil || q.Nodes.Single() {
		return api.Done(err)
	}
	var said []outcome // this node always answers
	if len(wish) == 0 {
		said, _ = q.askOperate.Everywhere(q.Context(), doRebalance)
	} else {
		said, _ = q.askRebalance.Everywhere(q.Context(), groups)
	}
	moved := 0
	for _, o := range said {
		moved += o.Count
	}
	q.Logger.Info().Int("groups", moved).Msg("leaderships are handed over")
	return api.Done(nil)
}

func (s *API) rebalanceHere(_ context.Context, groups []uint64) (outcome, error) {
	return outcome{Count: s.Nodes.RebalanceGroups(groups)}, nil
}
