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
