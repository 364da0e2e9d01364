package runs

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"slices"
)

// Keys is a set of deduplication keys. It is used in one of two ways: a queue has a key while it holds a message with it (Hold, Release),
// a relay caches keys by number and time (Cache).
//
// There may be millions. So they lie in a few slices without pointers, which the garbage collector does not scan, and in an order that
// a snapshot can use as it is. What is removed stays in place until it is a third of all.
type Keys struct {
	list    []key    // oldest first
	text    []byte   // of all keys in list, one after the other
	table   []uint32 // open addressing: 1 + a position in list, or 0
	holders []holder // by place
	oldest  int      // the keys before it in list are removed
	next    int      // behind the holder that was released last: most leave in order
	count   int      // keys that are not removed
	holding int      // holders that are not released
}

type key struct {
	end     int // in text
	hash    uint32
	holders int32 // or removed
	until   int64 // the end of its time in a cache
}

// holder is a message that holds a key. It spells out the Place to save the padding.
type holder struct {
	index  uint64
	offset uint32
	key    int32 // position in list, or removed
}

const (
	// removed marks a key or a holder that is gone.
	removed = -1
	// keysSlack is how much may be removed from a small set before it is rebuilt.
	keysSlack = 32
)

// keySeed keeps publishers from choosing keys that collide. No result depends on it.
var keySeed = maphash.MakeSeed()

func (h holder) place() Place { return Place{Index: h.index, Offset: h.offset} }

// Has reports whether the set has a key.
func (k *Keys) Has(text []byte) bool { return k.find(text) != removed }

// Hold records that the message at a place holds a key.
func (k *Keys) Hold(text []byte, at Place) {
	i := k.find(text)
	if i == removed {
		i = k.add(text, 0)
	}
	k.list[i].holders++
	k.addHolder(at, i)
}

// Release releases the keys that the messages of a run hold.
func (k *Keys) Release(r *Run) {
	for n := range r.Count {
		at, found := k.findHolder(Place{Index: r.Index, Offset: r.Offset + n*r.Stride})
		if !found || k.holders[at].key == removed {
			continue
		}
		i := int(k.holders[at].key)
		k.holders[at].key, k.holding, k.next = removed, k.holding-1, at+1
		if k.list[i].holders--; k.list[i].holders == 0 {
			k.remove(i)
		}
	}
	k.tidy()
}

// Cache caches a key until a time, and reports whether it was new. The oldest keys go if they have expired, or to stay within size; 0: any size.
func (k *Keys) Cache(text []byte, now, until, size int64) bool {
	for k.count > 0 && k.list[k.oldest].until <= now {
		k.remove(k.oldest)
	}
	defer k.tidy()
	if i := k.find(text); i != removed {
		if k.list[i].until > now {
			return false
		}
		k.remove(i)
	}
	for size > 0 && int64(k.count) >= size {
		k.remove(k.oldest)
	}
	k.add(text, until)
	return true
}

func (k *Keys) textOf(i int) []byte {
	if i == 0 {
		return k.text[:k.list[0].end]
	}
	return k.text[k.list[i-1].end:k.list[i].end]
}

func hashKey(text []byte) uint32 { return uint32(maphash.Bytes(keySeed, text)) }

// find returns the position of a key in list, or removed.
func (k *Keys) find(text []byte) int {
	if k.count == 0 {
		return removed
	}
	hash, mask := hashKey(text), uint32(len(k.table)-1)
	for slot := hash & mask; k.table[slot] != 0; slot = (slot + 1) & mask {
		i := int(k.table[slot] - 1)
		if one := &k.list[i]; one.hash == hash && one.holders != removed && bytes.Equal(k.textOf(i), text) {
			return i
		}
	}
	return removed
}

// add appends a key that the set does not have, and returns its position. Those of the others may change.
func (k *Keys) add(text []byte, until int64) int {
	if 2*len(k.list) >= len(k.table) {
		k.rebuild()
	}
	k.text = append(k.text, text...)
	k.list = append(k.list, key{end: len(k.text), hash: hashKey(text), until: until})
	k.count++
	// It takes over the slot of a removed key: otherwise one that comes and goes would make its own search longer each time.
	mask := uint32(len(k.table) - 1)
	slot := k.list[len(k.list)-1].hash & mask
	for k.table[slot] != 0 && k.list[k.table[slot]-1].holders != removed {
		slot = (slot + 1) & mask
	}
	k.table[slot] = uint32(len(k.list))
	return len(k.list) - 1
}

func (k *Keys) remove(i int) {
	k.list[i].holders, k.count = removed, k.count-1
	for k.oldest < len(k.list) && k.list[k.oldest].holders == removed {
		k.oldest++
	}
}

// findHolder returns where in holders a place is, or belongs.
func (k *Keys) findHolder(at Place) (int, bool) {
	if n := len(k.holders); n == 0 || at.After(k.holders[n-1].place()) {
		return n, false
	}
	if k.next < len(k.holders) && k.holders[k.next].place() == at {
		return k.next, true
	}
	return slices.BinarySearchFunc(k.holders, at, func(h holder, at Place) int { return h.place().Compare(at) })
}

func (k *Keys) addHolder(at Place, key int) {
	i, found := k.findHolder(at)
	if !found {
		k.holders = slices.Insert(k.holders, i, holder{at.Index, at.Offset, removed})
	}
	if k.holders[i].key == removed {
		k.holding++
	}
	k.holders[i].key = int32(key)
}

func (k *Keys) tidy() {
	if live := k.count + k.holding; len(k.list)+len(k.holders) > live+live/2+keysSlack {
		k.rebuild()
	}
}

// rebuild drops what is removed, and makes a table with room for at least half as many keys again.
func (k *Keys) rebuild() {
	if len(k.list)+len(k.holders) > k.count+k.holding {
		k.dropRemoved()
	}
	k.table = make([]uint32, 1<<bits.Len(uint(3*k.count+keysSlack)))
	mask := uint32(len(k.table) - 1)
	for i := range k.list {
		slot := k.list[i].hash & mask
		for k.table[slot] != 0 {
			slot = (slot + 1) & mask
		}
		k.table[slot] = uint32(i + 1)
	}
}

// dropRemoved closes the gaps, in place, and gives memory back if far less is needed now.
func (k *Keys) dropRemoved() {
	moved := make([]int32, len(k.list)) // their new positions
	list, text, begin := k.list[:0], k.text[:0], 0
	for i, one := range k.list {
		end := one.end
		if one.holders != removed {
			moved[i] = int32(len(list))
			text = append(text, k.text[begin:end]...)
			one.end = len(text)
			list = append(list, one)
		}
		begin = end
	}
	holders := slices.DeleteFunc(k.holders, func(h holder) bool { return h.key == removed })
	for i := range holders {
		holders[i].key = moved[holders[i].key]
	}
	k.list, k.text, k.holders, k.oldest = fitted(list), fitted(text), fitted(holders), 0
}

// fitted returns a list, or a copy of it if it is large and mostly empty.
func fitted[T any](list []T) []T {
	if cap(list) > 4*len(list)+32*keysSlack {
		return slices.Clone(list)
	}
	return list
}
