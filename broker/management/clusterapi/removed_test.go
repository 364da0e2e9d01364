package clusterapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/management/cluster"
)

// TestAdviceForAMemberThatIsDown: nobody is told to start a node that has left the cluster, nor to replace one that is being replaced.
func TestAdviceForAMemberThatIsDown(t *testing.T) {
	for _, c := range []struct {
		removed bool
		wanted  []uint64
		says    string
	}{
		{false, []uint64{1, 2, 3}, "start these nodes"},
		{true, []uint64{1, 2, 3}, "nobody can take their place"},
		{true, []uint64{1, 2, 4}, "wait until others have taken their place"},
	} {
		g := &groupView{leader: 1, wanted: cluster.GroupWish{Members: c.wanted}, members: map[uint64]*memberView{
			1: {state: "leader"}, 2: {state: "follower"}, 3: {state: "down", removed: c.removed}, 4: {state: "learner"},
		}}
		if said := fmt.Sprint(g.complaints(func(node uint64) string { return fmt.Sprint(node) }, 1)); !strings.Contains(said, c.says) {
			t.Errorf("%+v: %s", c, said)
		}
	}
}
