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

// TestASlowEtcdKeepsItsConnection after the first probes, and one that is quick again is missed as soon as before.
func TestASlowEtcdKeepsItsConnection(t *testing.T) {
	allowed := answerTime
	probes := func(takes ...time.Duration) (closed int) {
		for i := range 30 {
			took := takes[i%len(takes)]
			if took >= allowed {
				closed++
			}
			allowed = nextAllowed(allowed, min(took, allowed))
		}
		return closed
	}
	if closed := probes(1500*time.Millisecond, 600*time.Millisecond, 10*time.Millisecond); closed > 2 {
		t.Errorf("%d of 30 probes close the connection to an etcd that answers", closed)
	}
	if probes(time.Hour); allowed > 2*time.Second {
		t.Errorf("after an outage etcd has %v", allowed)
	}
	if probes(time.Millisecond); allowed != answerTime {
		t.Errorf("a quick etcd has %v", allowed)
	}
}
