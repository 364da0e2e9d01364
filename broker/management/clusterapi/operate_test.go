package clusterapi

import (
	"context"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/management/cluster"
)

// TestANodeThatHasJustThawedIsNotDrained: the order may be older than one to revive it.
func TestANodeThatHasJustThawedIsNotDrained(t *testing.T) {
	for _, thawed := range []bool{false, true} {
		drained, nodes := false, cluster.Alone("n1", 1)
		nodes.Thawed = func(time.Duration) bool { return thawed }
		nodes.Drain = func(_ context.Context, on bool) error { drained = on; return nil }
		_, err := New(cluster.NewSelf(cluster.Broker{Nodes: nodes})).operateHere(t.Context(), doDrain)
		if drained == thawed || (err != nil) != thawed {
			t.Errorf("thawed %v: drained %v, %v", thawed, drained, err)
		}
	}
}
