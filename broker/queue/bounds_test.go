package queue

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// TestNumbersAgainstAList: a refused number that is forgotten makes its message a duplicate, so a limit may only add numbers.
func TestNumbersAgainstAList(t *testing.T) {
	var set Numbers
	var has [40]bool
	random := rand.New(rand.NewPCG(1, 1))
	for step := range 2000 {
		n, add := random.Uint64N(uint64(len(has))), random.IntN(2) == 0
		if add && set.Add(n) == has[n] || !add && set.remove(n) != has[n] {
			t.Fatalf("step %d: %d in %v", step, n, set)
		}
		has[n] = add
		limited := set.Clone()
		limited.Limit(3)
		for n, want := range has {
			if set.Has(uint64(n)) != want || want && !limited.Has(uint64(n)) || len(limited.spans) > 3 {
				t.Fatalf("step %d: %d in %v, limited to %v", step, n, set, limited)
			}
		}
	}
}

// TestEveryMemberForgetsTheSameProducer: of those that were silent for longest, the lowest.
func TestEveryMemberForgetsTheSameProducer(t *testing.T) {
	q := &queue{extras: &extras{}}
	for id := range uint64(producersMax) {
		q.producer(id, 1)
	}
	q.producer(0, 2)
	if q.producer(producersMax, 2); len(q.producers) != producersMax || q.producers[1] != nil {
		t.Errorf("%d producers, and number 1 is %v", len(q.producers), q.producers[1])
	}
}

// TestAReaderGoesOnAfterALongScan by itself, also on a member that begins with a snapshot.
func TestAReaderGoesOnAfterALongScan(t *testing.T) {
	w, key := newWorld(t), SessionKey{1, 1}
	w.do(key, &Raise{Format: format.V3}, declare(1, func(c *Config) { c.Type = Stream }))
	var b Batch
	m := plain("")
	for n := range scanMax + 2 {
		m.Flags, m.Filter = message.FlagFilter, []byte(strconv.Itoa(n))
		b.Publish(1, 0, []ID{1}, &m)
	}
	w.apply(batchOf(key, 0, &b))
	delivers := func(e Effect) bool { return e.Kind == Deliver }
	reader := &Attach{Queue: 1, Consumer: 1, Window: 1 << 20, From: StreamOffset{Kind: OffsetFirst}, Filters: []uint32{FilterHash(m.Filter)}}
	if slices.ContainsFunc(w.do(key, reader), delivers) {
		t.Fatal("the scan is not interrupted")
	}
	w.set = restored(t, snapshot(t, w.set), w.account)
	if w.now++; !slices.ContainsFunc(w.do(key, &Tick{}), delivers) {
		t.Error("the scan does not go on")
	}
}
