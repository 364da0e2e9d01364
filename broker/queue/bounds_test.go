package queue

import (
	"math/rand/v2"
	"testing"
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
