package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/warrenmq/warren/store/scratch"
)

// lendFrom is the size from which a batch is built in scratch memory. Pebble has one pool for batches of all sizes: small ones would hold
// on to the large buffers, and large ones would allocate theirs again.
const lendFrom = 16 << 10

// Reserve makes room for this many more bytes in a batch without an index.
func Reserve(b *pebble.Batch, bytes int) {
	if data := b.Repr(); len(data)+bytes > max(cap(data), lendFrom) && len(data)+bytes <= scratch.Most {
		replaceMemory(b, scratch.Grow(data, bytes))
	}
}

// release closes a batch that was applied, and returns its memory. Pebble has copied the bytes; a batch whose memory it has taken over
// instead, one of half a memtable or more, is empty by now.
func release(b *pebble.Batch) {
	if data := b.Repr(); cap(data) > lendFrom {
		replaceMemory(b, make([]byte, batchrepr.HeaderLen))
		scratch.Put(data)
	}
	_ = b.Close() // it fails only the second time
}

func replaceMemory(b *pebble.Batch, data []byte) {
	if err := b.SetRepr(data); err != nil {
		bug("%v", err)
	}
}
