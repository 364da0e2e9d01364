package clustered

import (
	"testing"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
)

// TestANodeHasAskedUntilItIsSeenNotTo, however old the view before is: etcd may have given it a right to route a moment ago.
func TestANodeHasAskedUntilItIsSeenNotTo(t *testing.T) {
	c := &current{seen: map[uint64]time.Duration{}}
	c.view(&membership.View{Alive: map[uint64]bool{2: true, 3: true}, Asking: map[uint64]bool{2: true}})
	if !c.asked(2) || c.asked(3) {
		t.Errorf("changes wait for the node that asks: %v; for the one that only lives: %v", c.asked(2), c.asked(3))
	}
	before := sinceBoot()
	c.view(&membership.View{})
	if c.seen[2] < before {
		t.Error("a change would not wait for a node that has just lost its lease")
	}
}
