package clusterapi

import (
	"context"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/store/format"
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

// TestARevivalWaitsForTheDrainBeforeIt, which would otherwise go on to close the listeners of a node that counts as revived.
func TestARevivalWaitsForTheDrainBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended []bool
		nodes := cluster.Alone("n1", 1)
		nodes.Drain = func(_ context.Context, on bool) error {
			if on {
				time.Sleep(time.Second) // it hands over its groups
			}
			ended = append(ended, on)
			return nil
		}
		s := New(cluster.NewSelf(cluster.Broker{Nodes: nodes}))
		var orders sync.WaitGroup
		for _, what := range []string{doDrain, doRevive} {
			orders.Go(func() { _, _ = s.operateHere(t.Context(), what) })
			synctest.Wait()
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := s.operateHere(impatient, doDrain); err == nil {
			t.Error("an order is carried out after its sender has given up")
		}
		if orders.Wait(); !slices.Equal(ended, []bool{true, false}) {
			t.Errorf("the node was drained: %v", ended)
		}
	})
}

// pendingUpgrade records whether it was finalised.
type pendingUpgrade struct {
	format.Done
	finalised bool
}

func (u *pendingUpgrade) Finalise(context.Context) error {
	u.finalised = true
	return nil
}

func TestOnlyTheNewestFormatFinalisesAnUpgrade(t *testing.T) {
	for name, want := range map[string]bool{"all": true, format.Newest.Flag(): true, format.V2.Flag(): false, "quorum_queue": false} {
		u := &pendingUpgrade{}
		asked := &api.Request{HTTP: httptest.NewRequest("PUT", "/", nil), Values: map[string]string{"name": name}}
		if _, err := (&request{asked, New(cluster.NewSelf(cluster.Broker{Upgrade: u}))}).enableFeature(); err != nil || u.finalised != want {
			t.Errorf("%s: finalised %v, %v", name, u.finalised, err)
		}
	}
}
