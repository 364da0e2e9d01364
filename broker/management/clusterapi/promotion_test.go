package clusterapi

import (
	"testing"

	"github.com/warrenmq/warren/broker/management/cluster"
)

// TestAPromotionCountsOnceAllVotersKnowIt. Whoever stops the leader before that may leave the group without a majority.
func TestAPromotionCountsOnceAllVotersKnowIt(t *testing.T) {
	all := []uint64{1, 2, 3}
	for unaware, want := range map[uint64]string{0: "ok", 2: "below strength", 3: "below strength"} {
		said, alive := map[uint64][]cluster.GroupMember{}, map[uint64]bool{}
		for _, node := range all {
			m := cluster.GroupMember{Group: 7, Term: 2, Leader: 1, Voters: all}
			if node == unaware {
				m.Voters, m.Learners = all[:2], all[2:]
			}
			said[node], alive[node] = []cluster.GroupMember{m}, true
		}
		g := viewGroup(7, cluster.GroupWish{Members: all, Size: 3, Reachable: 3}, said, alive)
		if serves := g.members[3].serves(); g.status() != want || serves != (want == "ok") {
			t.Errorf("node %d is unaware: the group is %q, and the new voter serves: %v", unaware, g.status(), serves)
		}
	}
}
