package runs

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/warrenmq/warren/broker/queue/codec"
)

func keyBytes(k *Keys, cache bool) []byte {
	w := codec.Writer(nil)
	k.Code(w, cache)
	return w.Data
}

func restoredKeys(t *testing.T, data []byte, cache bool) *Keys {
	t.Helper()
	k, r := &Keys{}, codec.Reader(data)
	if k.Code(r, cache); r.Bad || len(r.Data) > 0 {
		t.Fatalf("the keys are not read back: %d bytes are left", len(r.Data))
	}
	return k
}

// keyMaps is Keys as plain maps. Its code is how the first release wrote and read them.
type keyMaps struct {
	keys   map[string]keyState
	places map[Place]string
	ages   []string
}

type keyState struct {
	holders int
	until   int64
}

func (m *keyMaps) code(c *codec.Codec) *codec.Codec {
	c.Map(&m.keys, func(a, b string) int { return bytes.Compare([]byte(a), []byte(b)) }, func(key *string, s *keyState) {
		c.String(key)
		c.Int32(&s.holders)
		c.Int64(&s.until)
	})
	c.Map(&m.places, Place.Compare, func(at *Place, key *string) {
		at.Code(c)
		c.String(key)
	})
	c.List(&m.ages, func(key *string) { c.String(key) })
	return c
}

// exchange checks that each side reads what the other writes, and returns the keys as restored from one of the two.
func (m *keyMaps) exchange(t *testing.T, k *Keys, cache, fromMaps bool) *Keys {
	t.Helper()
	data := keyBytes(k, cache)
	var got keyMaps
	if got.code(codec.Reader(data)).Bad || !maps.Equal(got.keys, m.keys) || !maps.Equal(got.places, m.places) || !slices.Equal(got.ages, m.ages) {
		t.Fatalf("a snapshot has %d keys, %d holders and %d ages, want %d, %d and %d, or others", len(got.keys), len(got.places), len(got.ages), len(m.keys), len(m.places), len(m.ages))
	}
	from := data
	if fromMaps {
		from = m.code(codec.Writer(nil)).Data
	}
	if k = restoredKeys(t, from, cache); !bytes.Equal(keyBytes(k, cache), data) {
		t.Fatal("restored keys write other bytes")
	}
	return k
}

// someKey returns one of so many keys, of several lengths. One is empty.
func someKey(rng *rand.Rand, of int) string { return strconv.Itoa(rng.IntN(of) * 7919)[1:] }

// TestCachedKeysAgainstMaps: keys with different times come again and again, and the oldest are evicted.
func TestCachedKeysAgainstMaps(t *testing.T) {
	for seed := range uint64(24) {
		rng := rand.New(rand.NewPCG(seed, 1))
		scale := []int{1, 1, 100}[seed%3] // the last has more than sortedMax
		size, now := int(seed%4)*7*scale, int64(0)
		k, m := &Keys{}, keyMaps{keys: map[string]keyState{}}
		drop := func(at int) {
			delete(m.keys, m.ages[at])
			m.ages = slices.Delete(m.ages, at, at+1)
		}
		for step := range 4000 {
			now += rng.Int64N(3)
			key, until := someKey(rng, 30*scale), now+int64(scale)*[]int64{1, 5, 20, 500}[rng.IntN(4)]
			for len(m.ages) > 0 && m.keys[m.ages[0]].until <= now {
				drop(0)
			}
			old, known := m.keys[key]
			isNew := old.until <= now
			if isNew && known {
				drop(slices.Index(m.ages, key))
			}
			if isNew {
				m.keys[key], m.ages = keyState{until: until}, append(m.ages, key)
			}
			if size > 0 && len(m.ages) > size {
				drop(0)
			}
			if got := k.Cache([]byte(key), now, until, int64(size)); got != isNew {
				t.Fatalf("seed %d, step %d: %q is new: %v", seed, step, key, got)
			}
			if step%499 == 0 {
				k = m.exchange(t, k, true, step%2 == 0)
			}
		}
	}
}

// TestHeldKeysAgainstMaps: messages come, some out of order or with a key that is held already, and leave in any order.
func TestHeldKeysAgainstMaps(t *testing.T) {
	for seed := range uint64(12) {
		rng, kinds := rand.New(rand.NewPCG(seed, 2)), []int{5, 100, 10_000}[seed%3]
		k, m := &Keys{}, keyMaps{keys: map[string]keyState{}, places: map[Place]string{}}
		var held []Place
		for step := range 12_000 {
			key := someKey(rng, kinds)
			if _, want := m.keys[key]; k.Has([]byte(key)) != want {
				t.Fatalf("seed %d, step %d: has %q: %v", seed, step, key, !want)
			}
			if growing := step < 5000; len(held) == 0 || (rng.IntN(4) > 0) == growing {
				at := Place{Index: uint64(step + rng.IntN(3)), Offset: uint32(step)}
				k.Hold([]byte(key), at)
				m.keys[key], m.places[at], held = keyState{holders: m.keys[key].holders + 1}, key, append(held, at)
			} else {
				i := rng.IntN(len(held))
				k.Release(&Run{Index: held[i].Index, Offset: held[i].Offset, Count: 1})
				m.release(held[i])
				held = slices.Delete(held, i, i+1)
			}
			if step%997 == 0 {
				k = m.exchange(t, k, false, step%2 == 0)
			}
		}
	}
}

func (m *keyMaps) release(at Place) {
	key := m.places[at]
	if m.keys[key] = (keyState{holders: m.keys[key].holders - 1}); m.keys[key].holders == 0 {
		delete(m.keys, key)
	}
	delete(m.places, at)
}

// TestKeysStaySmallAndQuick while one key comes and goes behind a backlog, and give their memory back when that is drained.
func TestKeysStaySmallAndQuick(t *testing.T) {
	const backlog, bytesEach = 50_000, 130
	var k Keys
	size := func() int { return 24*cap(k.list) + cap(k.text) + 4*cap(k.table) + 16*cap(k.holders) }
	for i := range uint64(backlog) {
		k.Hold(fmt.Appendf(nil, "%036d", i), Place{Index: i})
	}
	if size() > bytesEach*backlog {
		t.Errorf("%d bytes a key", size()/backlog)
	}
	for i := range uint64(backlog / 4) {
		k.Hold([]byte("hot"), Place{Index: backlog + i})
		k.Release(&Run{Index: backlog + i, Count: 1})
	}
	searched := 0
	for slot := int(hashKey([]byte("hot"))); k.table[(slot+searched)&(len(k.table)-1)] != 0; {
		searched++
	}
	if searched > 500 {
		t.Errorf("the search for the key passes %d slots", searched)
	}
	for i := range uint64(backlog) {
		k.Release(&Run{Index: i, Count: 1})
	}
	if size() > 64<<10 {
		t.Errorf("%d bytes are kept for no keys", size())
	}
}

// FuzzKeys: what is read without an error can be used and written.
func FuzzKeys(f *testing.F) {
	var held, cached Keys
	for i, key := range []string{"b", "a", "b", ""} {
		held.Hold([]byte(key), Place{Index: uint64(i)})
		cached.Cache([]byte(key), 0, 9, 0)
	}
	f.Add(keyBytes(&held, false), false)
	f.Add(keyBytes(&cached, true), true)
	f.Fuzz(func(t *testing.T, data []byte, cache bool) {
		k, r := &Keys{}, codec.Reader(data)
		if k.Code(r, cache); r.Bad {
			return
		}
		for i := range uint64(2 * keysSlack) {
			if key := []byte{'a' + byte(i)}; cache {
				k.Cache(key, int64(i), int64(i+3), 5)
			} else {
				k.Hold(key, Place{Index: i + 2})
				k.Release(&Run{Index: i, Count: 1})
			}
		}
		restoredKeys(t, keyBytes(k, cache), cache)
	})
}
