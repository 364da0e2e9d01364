package etcdmeta

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/store/meta"
)

// TestALeaseIsEndedOnlyIfItIsSilent, and what is not ephemeral has none.
func TestALeaseIsEndedOnlyIfItIsSilent(t *testing.T) {
	s := newServer(t)
	a, b := s.open(Options{TTL: time.Hour}), s.open(Options{})
	a.commit(meta.Txn{Ops: []meta.Op{{Key: "alive", Value: []byte("1"), Ephemeral: true}, put("lasting", "1")}})
	b.eventually("alive=1 lasting=1")
	if b.EndLease(t.Context(), "alive", time.Minute) || b.EndLease(t.Context(), "lasting", 0) || b.EndLease(t.Context(), "missing", 0) {
		t.Fatal("a lease was ended")
	}
	if !b.EndLease(t.Context(), "alive", 0) {
		t.Fatal("the lease was not ended")
	}
	b.eventually("-alive")
}

func TestAShortLeaseLeavesTimeToReconnect(t *testing.T) {
	var l lease
	now := time.Now()
	for _, wait := range []time.Duration{leastTTL, ReconnectTime} { // after the start, and after an outage
		now = now.Add(time.Minute)
		for passed := time.Duration(0); passed <= wait; passed += time.Second {
			l.note(now.Add(passed), leastTTL)
			if steady := l.steady(now.Add(passed), leastTTL); steady != (passed == wait) {
				t.Errorf("after %v of %v: steady is %v", passed, wait, steady)
			}
		}
	}
}

// TestAWaitOutlastsALeaseThatIsLostAtOnce: a pair that is written with lease 0 would never expire.
func TestAWaitOutlastsALeaseThatIsLostAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lease
		l.set(0)
		go func() {
			if id, err := l.wait(t.Context()); id != 2 || err != nil {
				t.Errorf("lease %d, %v", id, err)
			}
		}()
		synctest.Wait()
		l.mu.Lock() // set(1) and set(0), before the waiter runs
		close(l.have)
		l.have = make(chan struct{})
		l.mu.Unlock()
		synctest.Wait()
		l.set(2)
		synctest.Wait()
	})
}
