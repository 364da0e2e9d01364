package limits

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// TestQuotasCountWhatAllNodesKeep: who publishes beyond one rests, until there is room, or until a node is gone that kept it.
func TestQuotasCountWhatAllNodesKeep(t *testing.T) {
	a, b := &Rates{}, &Rates{}
	lives := map[uint64]uint64{1: 1 << 20, 2: 1 << 20}
	for i, r := range []*Rates{a, b} {
		r.Divide(uint64(i+1), 1<<20)
		r.Alive(lives)
	}
	tell := func(from uint64, news json.RawMessage, to *Rates) {
		t.Helper()
		if err := to.Hear(from, news); err != nil {
			t.Fatal(err)
		}
	}
	k := Key{What: topology.StoredMessages, Of: OfVHost, Name: "v"}
	quota := a.add(k, k.String(), 100)
	want := func(when string, kept int64, near, full bool) {
		t.Helper()
		rest := quota.Owed().Rest(time.Now())
		if q := a.Quotas()[0]; q.Kept != kept || q.Near != near || rest > 0 != full {
			t.Errorf("%s: %+v, who publishes rests for %v", when, q, rest)
		}
	}
	want("nothing is stored", 0, false, false)
	a.Store(map[string]int64{k.String(): 50})
	want("half of it is used", 50, false, false)
	b.Store(map[string]int64{k.String(): 40})
	tell(2, b.News(false), a)
	want("another node keeps some", 90, true, false)
	b.Store(map[string]int64{k.String(): 50})
	tell(2, b.News(false), a)
	want("all is used", 100, true, true)
	b.Store(map[string]int64{})
	tell(2, b.News(false), a)
	want("the other node's queues are gone", 50, false, false)
	a.Store(map[string]int64{})
	want("so are those here", 0, false, false)
	b.Store(map[string]int64{k.String(): 100})
	b.News(false) // it is lost
	tell(2, b.News(true), a)
	want("a node was found again", 100, true, true)
	a.Alive(map[uint64]uint64{1: 1 << 20})
	want("it is gone", 0, false, false)
}

// TestAGroupCountsOnceTowardAQuota though its dead leader has a lease for some seconds more.
func TestAGroupCountsOnceTowardAQuota(t *testing.T) {
	a, b := &Rates{}, &Rates{}
	for i, r := range []*Rates{a, b} {
		r.Divide(uint64(i+1), 1<<20)
		r.Alive(map[uint64]uint64{1: 1 << 20, 2: 1 << 20})
	}
	k := Key{What: topology.StoredMessages, Of: OfVHost, Name: "v"}
	a.add(k, k.String(), 100)
	some := func(n int64) map[string]int64 { return map[string]int64{k.String(): n} }
	want := func(when string, kept int64) {
		t.Helper()
		if got := a.Quotas()[0].Kept; got != kept {
			t.Errorf("%s: %d are stored, not %d", when, got, kept)
		}
	}
	says := func(led ...Led) {
		t.Helper()
		b.Store(some(5), led...)
		if err := a.Hear(2, b.News(false)); err != nil {
			t.Fatal(err)
		}
	}
	says(Led{1, 10, some(60)}, Led{2, 10, some(20)})
	want("the other node leads", 85)
	a.Store(some(1), Led{1, 11, some(60)})
	want("it has died, and one group has a new leader", 86)
	a.Store(some(1), Led{1, 12, map[string]int64{}})
	want("consumers have made room", 26)
	says(Led{1, 13, some(30)})
	want("it is back, and leads before this node has looked again", 36)
}
