package clusterapi

import (
	"fmt"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/management/cluster"
)

// TestAChangeCountsOnceAllVotersKnowIt. Whoever stops the leader before that may leave the group without a majority. A voter that is stuck
// may never learn of it: that one is reported, and may be restarted.
func TestAChangeCountsOnceAllVotersKnowIt(t *testing.T) {
	all := []uint64{1, 2, 3}
	for _, c := range []struct {
		node             uint64
		voters, learners []uint64 // according to that node
		want             string
	}{
		{2, []uint64{3, 2, 1}, nil, "ok, critical [], []"},
		{2, all[:2], all[2:], "lagging, critical [1 3], [group 7 (1 queue): 2 has not applied a change of members]"},
		{3, all[:2], all[2:], "lagging, critical [1 2], [group 7 (1 queue): 3 has not applied a change of members]"},
		{2, []uint64{1, 2, 3, 4}, nil, "lagging, critical [1 3], [group 7 (1 queue): 2 has not applied a change of members]"},
	} {
		said, alive := map[uint64][]cluster.GroupMember{}, map[uint64]bool{}
		for _, node := range all {
			m := cluster.GroupMember{Group: 7, Term: 2, Leader: 1, Voters: all}
			if node == c.node {
				m.Voters, m.Learners = c.voters, c.learners
			}
			said[node], alive[node] = []cluster.GroupMember{m}, true
		}
		g := viewGroup(7, cluster.GroupWish{Members: all, Size: 3, Reachable: 3}, said, alive)
		critical := slices.DeleteFunc(slices.Clone(all), func(node uint64) bool { return !g.critical(node) })
		if got := fmt.Sprintf("%s, critical %v, %v", g.status(), critical, findingsOf(g)); got != c.want {
			t.Errorf("node %d knows the voters %v:\n got %s\nwant %s", c.node, c.voters, got, c.want)
		}
	}
}

// TestAReserveIsNotBeingFilled, though the leader has added it as a learner.
func TestAReserveIsNotBeingFilled(t *testing.T) {
	all := []uint64{1, 2, 3}
	said := map[uint64][]cluster.GroupMember{1: {{Group: 7, Term: 2, Leader: 1, Voters: all[:1], Learners: all[1:]}}, 2: nil, 3: {{Group: 7}}}
	g := viewGroup(7, cluster.GroupWish{Members: all, Size: 3, Reachable: 3, Kept: 1, Reserve: 2}, said, map[uint64]bool{1: true, 2: true, 3: true})
	want := []string{"group 7 (1 queue): 2 keeps a copy from before the last recovery in reserve", "group 7 (1 queue): 3 is being filled"}
	if got := findingsOf(g); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func findingsOf(g *groupView) (list []string) {
	for _, c := range g.complaints(func(node uint64) string { return fmt.Sprint(node) }, 1) {
		list = append(list, c.What)
	}
	return list
}
