package clustered

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
)

// TestANodeThatKnowsOfARecoveryWaitsToEnterIt, for longer than it would wait for etcd: its controller may be held up by a write.
func TestANodeThatKnowsOfARecoveryWaitsToEnterIt(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	n := starting(t, startEtcd(t), "thawed")
	must(t, n.registry.Place(t.Context(), n.registry.View(), map[uint64]membership.Group{1: {Members: []uint64{1}, Era: 1}}))
	c, rejoined := &current{node: n, running: t.Context()}, make(chan struct{})
	c.rejoin(func() { close(rejoined) })
	select {
	case <-rejoined:
		t.Fatal("it takes messages in the old era")
	case <-time.After(rejoinTime + time.Second):
	}
	n.arranged.set(n.registry.View())
	select {
	case <-rejoined:
	case <-time.After(rejoinTime):
		t.Error("it takes no messages in the new era")
	}
}

// TestNoTimeoutLetsANodeGoOnInAPastEra: whatever it confirmed there would be lost.
func TestNoTimeoutLetsANodeGoOnInAPastEra(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, v, began := &Node{}, &membership.View{Groups: map[uint64]membership.Group{1: {Era: 1}}}, time.Now()
		time.AfterFunc(time.Hour, func() { n.arranged.set(v) })
		n.enterEras(t.Context(), func() *membership.View { return v })
		if waited := time.Since(began); waited != time.Hour {
			t.Errorf("it takes messages after %v", waited)
		}
	})
}
