package raftlog

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	lru "github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/warrenmq/warren/store/oplog"
)

// cache holds the most recently applied or read entries of a group. An entry that does not stay would be read again for every few
// messages, so the cache also keeps excerpts: the requested span and what follows. owner: applier
type cache struct {
	share   func() int64 // how many bytes it may hold
	entries *tier        // whole entries, and long excerpts of those that are too large to stay
	short   *tier        // short excerpts, for when there is no room for the entries of all consumers

	misses  *lru.LRU[cacheKey, oplog.Span] // what the short excerpts of recent reads cover, or would have covered
	density density
}

const (
	// aheadLeast is the minimum read-ahead of a long excerpt.
	aheadLeast = 64 << 10
	// A short excerpt reads ahead for shortReads more requests of the same length, within these bounds.
	shortReads = 16
	shortLeast = 4 << 10
	shortMost  = 32 << 10
)

// newCache returns a cache of which short excerpts may take half.
func newCache(share func() int64) *cache {
	short := newTier(func() int64 { return share() / 2 })
	entries := newTier(func() int64 { return share() - int64(short.bytes) })
	return &cache{share: share, entries: entries, short: short, misses: newLRU[oplog.Span](nil)}
}

// ahead returns the read-ahead: how many bytes a long excerpt holds after the requested span.
func (c *cache) ahead() uint32 { return uint32(min(max(c.share()/4, aheadLeast), 1<<30)) }

// add caches a whole entry.
func (c *cache) add(index uint64, b oplog.Bytes) { c.entries.add(cacheKey{index: index}, b) }

// plan returns what to read from the disk for the span s: s itself, a short excerpt that begins with it, or its whole entry.
func (c *cache) plan(s oplog.Span) oplog.Span {
	if _, continued := c.continues(s); continued {
		s.Length += shortAhead(s)
		return s
	}
	return c.density.plan(s)
}

// addRead caches what was read from the disk for the span s, or excerpts of it. whole: that is the entire entry.
func (c *cache) addRead(s oplog.Span, b oplog.Bytes, whole bool) {
	last, continued := c.continues(s)
	if continued {
		c.replaceShort(last, s, b, whole)
	}
	if isShort(s) && (continued || whole) {
		c.noteMiss(s)
	}
	if ahead := c.ahead(); whole && !c.entries.addExcerpt(s, b, ahead, ahead) {
		c.add(s.Index, b)
	}
}

func isShort(s oplog.Span) bool { return s.Length <= shortMost/2 }

func shortAhead(s oplog.Span) uint32 { return min(max(shortReads*s.Length, shortLeast), shortMost) }

// continues finds the recent read that a short span continues, which shows that their entry did not stay.
func (c *cache) continues(s oplog.Span) (key cacheKey, found bool) {
	here := excerptKey(s, shortMost)
	for _, key := range []cacheKey{here, here.previous()} {
		if last, ok := c.misses.Peek(key); ok && last.Offset < s.Offset && s.Offset-last.Offset <= last.Length+s.Length {
			return key, isShort(s)
		}
	}
	return key, false
}

// replaceShort keeps a short excerpt for the span s, in place of that of the read which it continues.
func (c *cache) replaceShort(last cacheKey, s oplog.Span, b oplog.Bytes, whole bool) {
	c.misses.Remove(last)
	c.short.held.Remove(last)
	if whole {
		c.short.addExcerpt(s, b, shortAhead(s), shortMost)
	} else {
		c.short.add(excerptKey(s, shortMost), b)
	}
}

func (c *cache) noteMiss(s oplog.Span) {
	s.Length += shortAhead(s)
	c.misses.Add(excerptKey(s, shortMost), s)
	for most := c.short.share() / shortLeast; int64(c.misses.Len()) > most; { // no more excerpts would fit
		c.misses.RemoveOldest()
	}
}

// read returns a span if it is cached.
func (c *cache) read(s oplog.Span) ([]byte, bool) {
	if data, ok := c.entries.readIn(cacheKey{index: s.Index}, s); ok {
		return data, true
	}
	if data, ok := c.entries.readExcerpt(s, c.ahead()); ok {
		return data, true
	}
	return c.short.readExcerpt(s, shortMost)
}

// trim evicts what exceeds the share, even the newest entry.
func (c *cache) trim() {
	c.short.trim(0)
	c.entries.trim(0)
}

// forget evicts the entries from..to.
func (c *cache) forget(from, to uint64) {
	c.entries.forget(from, to)
	c.short.forget(from, to)
}

// forgetDead evicts the oldest entries for as long as they have no live bytes. If consumers keep up, little stays cached.
func (c *cache) forgetDead(needs func(index uint64) bool) {
	c.entries.forgetDead(needs)
	c.short.forgetDead(needs)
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
	b, whole, err := a.cursor.Read(a.entries, a.cache.plan(s))
	a.reads.mark()
	if errors.Is(err, pebble.ErrNotFound) {
		err = fmt.Errorf("%w: group %d, entry %d", errLeftOut, a.member.group, s.Index)
	}
	if err != nil {
		a.member.damaged(err)
		return nil, damage(err)
	}
	a.cache.addRead(s, b, whole)
	data, err := b.Read(s.Offset, s.Length)
	if err != nil {
		return nil, fmt.Errorf("%w: group %d, entry %d: %w", errLeftOut, a.member.group, s.Index, err)
	}
	return data, nil
}
