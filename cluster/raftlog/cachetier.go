package raftlog

import (
	lru "github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/warrenmq/warren/store/oplog"
)

// tier is a part of the cache with its own bound. It evicts what was least recently used.
type tier struct {
	held  *lru.LRU[cacheKey, oplog.Bytes]
	bytes int
	share func() int64 // how many bytes it may hold
}

// cacheKey names an entry, or an excerpt of it.
type cacheKey struct {
	index   uint64
	excerpt uint32 // 0: the whole entry; otherwise its start, in units of the longest read-ahead, from 1
}

func excerptKey(s oplog.Span, unit uint32) cacheKey { return cacheKey{s.Index, s.Offset/unit + 1} }

func (k cacheKey) previous() cacheKey { return cacheKey{k.index, k.excerpt - 1} }

// cacheEntries bounds the number of entries and excerpts in a tier.
const cacheEntries = 1 << 13

func newTier(share func() int64) *tier {
	t := &tier{share: share}
	t.held = newLRU(func(_ cacheKey, b oplog.Bytes) { t.bytes -= b.Size() })
	return t
}

func newLRU[V any](evicted func(cacheKey, V)) *lru.LRU[cacheKey, V] {
	held, err := lru.NewLRU(cacheEntries, evicted)
	if err != nil {
		bug("%v", err)
	}
	return held
}

func (t *tier) add(key cacheKey, b oplog.Bytes) {
	t.held.Remove(key)
	t.bytes += b.Size()
	t.held.Add(key, b)
	t.trim(1)
}

// addExcerpt adds the span s of the entry b, and ahead more bytes. It returns false instead if that is half of the entry or more.
func (t *tier) addExcerpt(s oplog.Span, b oplog.Bytes, ahead, unit uint32) bool {
	length := int64(s.Length) + int64(ahead)
	if int64(b.Size()) <= 2*length {
		return false
	}
	t.add(excerptKey(s, unit), b.Excerpt(s.Offset, uint32(length)))
	return true
}

// readExcerpt looks for a span in the excerpts that start in its unit, or in the one before.
func (t *tier) readExcerpt(s oplog.Span, unit uint32) ([]byte, bool) {
	key := excerptKey(s, unit)
	if data, ok := t.readIn(key, s); ok {
		return data, true
	}
	return t.readIn(key.previous(), s)
}

func (t *tier) readIn(key cacheKey, s oplog.Span) ([]byte, bool) {
	b, ok := t.held.Get(key)
	if !ok {
		return nil, false
	}
	data, err := b.Read(s.Offset, s.Length)
	return data, err == nil
}

// trim evicts the oldest entries while the tier exceeds its share, but keeps at least this many.
func (t *tier) trim(least int) {
	for most := t.share(); int64(t.bytes) > most && t.held.Len() > least; {
		t.held.RemoveOldest()
	}
}

func (t *tier) forget(from, to uint64) {
	for _, key := range t.held.Keys() {
		if from <= key.index && key.index <= to {
			t.held.Remove(key)
		}
	}
}

func (t *tier) forgetDead(needs func(index uint64) bool) {
	for key, _, any := t.held.GetOldest(); any && !needs(key.index); key, _, any = t.held.GetOldest() {
		t.held.RemoveOldest()
	}
}
