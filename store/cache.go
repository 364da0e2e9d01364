package store

import "github.com/cockroachdb/pebble/v2"

// blockCache is Pebble's block cache, from which Pebble subtracts its memtables. One burst of writes makes them larger than the cache,
// and they never shrink: every lookup would read and decompress the same index blocks again. So the store adds what it takes to keep a
// part of the cache. owner: Store.pace
type blockCache struct {
	*pebble.Cache
	withdraw func() // what was added last; nil: nothing
}

// cacheKept is the part of the cache that memtables must leave: enough for the index blocks of the files in use.
const cacheKept = 4

// adjust follows the size of the memtables, which settles with each flush.
func (c *blockCache) adjust(m *pebble.Metrics) {
	if c.withdraw != nil {
		defer c.withdraw() // last, or the cache would be emptied
		c.withdraw = nil
	}
	left := c.MaxSize() - int64(m.MemTable.Size+m.MemTable.ZombieSize)
	if lacks := (c.MaxSize()/cacheKept - left) >> 10 << 10; lacks > 0 { // in whole KiB: to Pebble, -1 for a shard means "released"
		c.withdraw = c.Reserve(-int(lacks))
	}
}
