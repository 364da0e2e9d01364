package store

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/warrenmq/warren/store/scratch"
	"github.com/warrenmq/warren/store/values"
)

// Batch is writes that take effect together, and in order. Keys and values are borrowed for the call, except for the data of an entry.
// A Batch is either committed or closed.
type Batch struct {
	store     *Store
	writes    *pebble.Batch
	long      []longEntry // for the value log
	longBytes int
	removed   []keyRange // deleted or overwritten: see sweep.go
}

// keyRange is the keys from <= key < to.
type keyRange struct{ from, to []byte }

const (
	// lendFrom is the size from which a batch is built in scratch memory. Pebble has one pool for batches of all sizes: small ones would
	// hold on to the large buffers, and large ones would allocate theirs again.
	lendFrom = 16 << 10
	// recordOverhead covers what a batch holds for a value beside its bytes, and a short write behind it.
	recordOverhead = 128
)

// NewBatch begins a write.
func (s *Store) NewBatch() *Batch { return &Batch{store: s, writes: s.DB.NewBatch()} }

// Set writes a value.
func (b *Batch) Set(key, value []byte) { b.set(key, nil, value) }

// SetEntry writes the value of a new log entry: head, then data. data is handed over, and must never change again.
func (b *Batch) SetEntry(key, head, data []byte) {
	if !b.store.separates(key, len(data)) {
		b.set(key, head, data)
		return
	}
	memory := [separateFrom]byte{refMarker} // the values.Ref is filled in when the batch is committed
	ref, sum := values.AppendBlockSums(memory[:refFixed], data)
	if len(ref)+len(head) >= separateFrom { // see refAt
		bug("an entry has a head of %d bytes", len(head))
	}
	b.set(key, ref, head)
	at := len(b.writes.Repr()) - len(head) - len(ref) + 1
	b.long = append(b.long, longEntry{key: bytes.Clone(key), data: data, sum: sum, refAt: at})
	b.longBytes += len(data)
}

// ReplaceEntry is SetEntry for an entry that exists.
func (b *Batch) ReplaceEntry(key, head, data []byte) {
	b.noteRemoval(key)
	b.SetEntry(key, head, data)
}

// Delete removes a key.
func (b *Batch) Delete(key []byte) {
	b.noteRemoval(key)
	mustAdd(b.writes.Delete(key, nil))
}

// DeleteRange removes the keys from <= key < to.
func (b *Batch) DeleteRange(from, to []byte) {
	b.removed = append(b.removed, keyRange{bytes.Clone(from), bytes.Clone(to)})
	mustAdd(b.writes.DeleteRange(from, to, nil))
}

// Len returns the bytes that the batch writes.
func (b *Batch) Len() int { return b.writes.Len() + b.longBytes }

// Empty reports whether the batch has no writes.
func (b *Batch) Empty() bool { return b.writes.Empty() }

// Close gives the batch's memory back. Pebble has copied the bytes of a batch that was applied; one whose memory it has taken over instead,
// one of half a memtable or more, is empty by now.
func (b *Batch) Close() {
	if data := b.writes.Repr(); cap(data) > lendFrom {
		mustAdd(b.writes.SetRepr(make([]byte, batchrepr.HeaderLen)))
		scratch.Put(data)
	}
	_ = b.writes.Close() // it fails only the second time
}

// set writes a value that is given in two parts.
func (b *Batch) set(key, first, second []byte) {
	size := len(first) + len(second)
	b.reserve(len(key) + size + recordOverhead)
	op := b.writes.SetDeferred(len(key), size)
	copy(op.Key, key)
	scratch.Append(append(op.Value[:0], first...), second)
	mustAdd(op.Finish())
}

// reserve makes room for this many more bytes.
func (b *Batch) reserve(bytes int) {
	if data := b.writes.Repr(); len(data)+bytes > max(cap(data), lendFrom) && len(data)+bytes <= scratch.Most {
		mustAdd(b.writes.SetRepr(scratch.Grow(data, bytes)))
	}
}

func (b *Batch) noteRemoval(key []byte) {
	next := append(key[:len(key):len(key)], 0)
	b.removed = append(b.removed, keyRange{next[:len(key)], next})
}

// mustAdd panics on an error from changing a batch in memory, which cannot fail.
func mustAdd(err error) {
	if err != nil {
		bug("%v", err)
	}
}
