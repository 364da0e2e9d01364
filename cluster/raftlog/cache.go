package raftlog

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	lru "github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/warrenmq/warren/store/oplog"
)

// cache holds the most recently applied or read entries of a group. An entry that is too large to stay would be read again for every few
// messages, so the cache keeps excerpts of it: the requested span and what follows. owner: applier
type cache struct {
	held  *lru.LRU[cacheKey, oplog.Bytes]
	bytes int
	share func() int64 // how many bytes it may hold
}

// cacheKey names an entry, or an excerpt of it.
type cacheKey struct {
	index   uint64
	excerpt uint32 // 0: the whole entry; otherwise its start, in units of cache.ahead, from 1
}

const (
	// cacheEntries bounds the number of entries that a group keeps in memory.
	cacheEntries = 1 << 13
	// aheadLeast is the minimum read-ahead of an excerpt.
	aheadLeast = 64 << 10
)

func newCache(share func() int64) *cache {
	c := &cache{share: share}
	held, err := lru.NewLRU(cacheEntries, func(_ cacheKey, b oplog.Bytes) { c.bytes -= b.Size() })
	if err != nil {
		bug("%v", err)
	}
	c.held = held
	return c
}

// ahead returns the read-ahead: how many bytes an excerpt holds after the requested span.
func (c *cache) ahead() uint32 { return uint32(min(max(c.share()/4, aheadLeast), 1<<30)) }

func (c *cache) add(key cacheKey, b oplog.Bytes) {
	c.held.Remove(key)
	c.bytes += b.Size()
	c.held.Add(key, b)
	c.trim(1)
}

// trim evicts the oldest entries while the cache exceeds its share, but keeps at least this many.
func (c *cache) trim(least int) {
	for most := c.share(); int64(c.bytes) > most && c.held.Len() > least; {
		c.held.RemoveOldest()
	}
}

// addRead caches an entry that was read from the disk for the span s, or an excerpt of it.
func (c *cache) addRead(s oplog.Span, b oplog.Bytes) {
	ahead := c.ahead()
	if length := int64(s.Length) + int64(ahead); int64(b.Size()) > 2*length {
		c.add(cacheKey{s.Index, s.Offset/ahead + 1}, b.Excerpt(s.Offset, uint32(length)))
		return
	}
	c.add(cacheKey{index: s.Index}, b)
}

// read returns a span if it is cached.
func (c *cache) read(s oplog.Span) ([]byte, bool) {
	if data, ok := c.readIn(0, s); ok {
		return data, true
	}
	excerpt := s.Offset/c.ahead() + 1
	if data, ok := c.readIn(excerpt, s); ok {
		return data, true
	}
	return c.readIn(excerpt-1, s)
}

func (c *cache) readIn(excerpt uint32, s oplog.Span) ([]byte, bool) {
	b, ok := c.held.Get(cacheKey{s.Index, excerpt})
	if !ok {
		return nil, false
	}
	data, err := b.Read(s.Offset, s.Length)
	return data, err == nil
}

// forget evicts the entries from..to.
func (c *cache) forget(from, to uint64) {
	for _, key := range c.held.Keys() {
		if from <= key.index && key.index <= to {
			c.held.Remove(key)
		}
	}
}

// forgetDead evicts the oldest entries for as long as they have no live bytes. If consumers keep up, little stays cached.
func (c *cache) forgetDead(needs func(index uint64) bool) {
	for key, _, any := c.held.GetOldest(); any && !needs(key.index); key, _, any = c.held.GetOldest() {
		c.held.RemoveOldest()
	}
}

// errLeftOut is returned, wrapped, for live bytes that an intact store does not have. The group stems from one copy that lacked them: a
// partial backup, or a recovered copy that was still catching up. So no other member has them either.
var errLeftOut = fmt.Errorf("%w: it stems from a copy that lacked some messages", oplog.ErrDamaged)

// read returns a span of an entry, from the disk if need be.
func (a *applier) read(s oplog.Span) ([]byte, error) {
	if data, ok := a.cache.read(s); ok {
		return data, nil
	}
	a.progress.coldReads.Add(1)
	a.reads.mark()
	b, err := a.cursor.Bytes(a.entries, s.Index)
	a.reads.mark()
	if errors.Is(err, pebble.ErrNotFound) {
		err = fmt.Errorf("%w: group %d, entry %d", errLeftOut, a.member.group, s.Index)
	}
	if err != nil {
		a.member.damaged(err)
		return nil, damage(err)
	}
	a.cache.addRead(s, b)
	data, err := b.Read(s.Offset, s.Length)
	if err != nil {
		return nil, fmt.Errorf("%w: group %d, entry %d: %w", errLeftOut, a.member.group, s.Index, err)
	}
	return data, nil
}
