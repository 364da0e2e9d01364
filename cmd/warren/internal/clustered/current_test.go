package clustered

import (
	"testing"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
)

// TestANodeHasLivedUntilItIsSeenToBeGone, however old the view before is: etcd may have given it a right to route a moment ago.
func TestANodeHasLivedUntilItIsSeenToBeGone(t *testing.T) {
	c := &current{node: &Node{}, seen: map[uint64]time.Duration{}}
	c.view(&membership.View{Alive: map[uint64]bool{2: true}})
	c.seen[2] = 0 // long ago
	before := sinceBoot()
	c.view(&membership.View{})
	if c.seen[2] < before {
		t.Error("a change would not wait for a node that has just lost its lease")
	}
}
