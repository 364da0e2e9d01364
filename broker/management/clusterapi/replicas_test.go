package clusterapi

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/management/cluster"
)

// TestADeadTargetIsRemovedUnlessItsVoteIsNeeded: only the members know whether it has got one.
func TestADeadTargetIsRemovedUnlessItsVoteIsNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		source  cluster.GroupMember
		refused bool
	}{
		"it is a learner": {cluster.GroupMember{Term: 5, Leader: 1, Voters: []uint64{1}, Learners: []uint64{3}}, false},
		"it votes":        {cluster.GroupMember{Term: 5, Voters: []uint64{1, 3}}, true},
	} {
		q := scene{
			queueType: "quorum", down: []uint64{3}, wish: cluster.GroupWish{Members: []uint64{1, 3}, Alone: 1},
			said: map[uint64]cluster.GroupMember{1: c.source},
		}.request(t)
		q.Values, q.HTTP.Body = map[string]string{"vhost": "/", "name": "q"}, io.NopCloser(strings.NewReader(`{"node":"n3"}`))
		removed := false
		q.Nodes.SetMember = func(context.Context, uint64, uint64, bool) error { removed = true; return nil }
		if said := refusal(setReplica("quorum", false)(q)); removed == c.refused || strings.Contains(said, "no running majority") != c.refused {
			t.Errorf("%s: removed %v, %q", name, removed, said)
		}
	}
}
