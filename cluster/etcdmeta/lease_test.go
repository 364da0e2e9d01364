package etcdmeta

import (
	"testing"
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
