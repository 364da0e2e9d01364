package link

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/store/oplog"
)

// TestNoBatchOvertakesOneThatFailed: when that came again, the group would take it for applied.
func TestNoBatchOvertakesOneThatFailed(t *testing.T) {
	s := attach.NewServer(1)
	s.Leads(true)
	s.Ask(2, 1, 0, false, nil)
	s.Attach(2, 1, nil, nil)
	for seq := range uint64(3) {
		s.Propose(2, attach.Proposal{Epoch: 1, Batch: oplog.Batch{From: oplog.Origin{Node: 2, Session: 100, Seq: seq + 1}}}, 0)
	}
	var d driver
	var tried []uint64
	d.init(s, func(a *attach.Action) bool {
		if a.Kind == attach.Propose {
			tried = append(tried, a.Batch.From.Seq)
		}
		return a.Batch.From.Seq != 2
	})
	d.mu.Lock()
	d.finish()
	if !slices.Equal(tried, []uint64{1, 2}) || s.Attached(2, 1) {
		t.Errorf("tried: %v; attached: %v", tried, s.Attached(2, 1))
	}
}

// TestCatchingUpWaitsForEarlierActionsOnly, also for those that were left to a busy goroutine. A route may be busy for ever.
func TestCatchingUpWaitsForEarlierActionsOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d driver
		var caughtUp atomic.Bool
		s, proceed := attach.NewServer(1), make(chan struct{})
		d.init(s, func(*attach.Action) bool { <-proceed; return true })
		act := func() {
			d.mu.Lock()
			s.Failed(2, 1)
			go d.finish()
			synctest.Wait()
		}
		act()
		act()
		go func() { d.catchUp(); caughtUp.Store(true) }()
		for done := 1; done <= 2; done++ {
			synctest.Wait()
			proceed <- struct{}{}
			synctest.Wait()
			if caughtUp.Load() != (done == 2) {
				t.Errorf("caught up after %d actions: %v", done, caughtUp.Load())
			}
			act()
		}
		close(proceed)
	})
}
