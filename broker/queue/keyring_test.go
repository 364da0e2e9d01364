package queue

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// TestTheKeysOfARelayAgainstAList: keys with different times come again and again, and the oldest are evicted.
func TestTheKeysOfARelayAgainstAList(t *testing.T) {
	type cached struct {
		key   string
		until int64
	}
	for seed := range uint64(40) {
		random, size := rand.New(rand.NewPCG(seed, 1)), int(seed%4*7) // 0: no limit
		s, q := &Set{}, &queue{extras: &extras{}, config: &Config{DedupSize: int64(size)}}
		var list []cached
		for step := range 2000 {
			s.now += random.Int64N(3)
			key, ttl := strconv.Itoa(random.IntN(30)), []int64{1, 5, 20, 500}[random.IntN(4)]
			for len(list) > 0 && list[0].until <= s.now {
				list = list[1:]
			}
			at := slices.IndexFunc(list, func(c cached) bool { return c.key == key })
			isNew := at < 0 || list[at].until <= s.now
			if isNew {
				list = append(slices.DeleteFunc(list, func(c cached) bool { return c.key == key }), cached{key, s.now + ttl})
			}
			if size > 0 && len(list) > size {
				list = list[1:]
			}
			if got := s.admitKey(q, key, ttl); got != isNew || len(q.keyring.keys) != len(list) || len(q.keyring.order) > 2*30+1 {
				t.Fatalf("seed %d, step %d: admitted: %v; %d keys in %d places, want %d", seed, step, got, len(q.keyring.keys), len(q.keyring.order), len(list))
			}
		}
		if q.keyring.prune(); !slices.EqualFunc(q.keyring.order, list, func(key string, c cached) bool { return key == c.key }) {
			t.Errorf("seed %d: a snapshot would have %q, want %v", seed, q.keyring.order, list)
		}
	}
}
