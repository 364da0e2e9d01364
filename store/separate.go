package store

import (
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/values"
)

// From format 3 on, the data of a long entry goes to the value log (package values), and Pebble gets a reference: refMarker, a values.Ref,
// its values.BlockSums, and the entry's head. No reference reaches the disk before its value, because the write-ahead log syncs the value
// log before each of its own writes (logFile.flush), and Pebble closes a log before it flushes that log's memtable.

// The first byte of a reference, and of one without values.BlockSums. No entry begins with either.
const (
	refMarker      = 0xfe
	plainRefMarker = 0xff
)

// refFixed is the size of a reference's marker and values.Ref.
const refFixed = 1 + values.RefSize

// reference is what Pebble has for an entry whose data is in the value log.
type reference struct {
	values.Ref
	sums values.BlockSums
	head []byte
}

// longEntry is an entry of a batch whose data is for the value log.
type longEntry struct {
	key, data []byte
	sum       uint32
	refAt     int // where its values.Ref belongs in the batch
}

const (
	// defaultLong is the size from which three copies and a second write cost more than a second sync.
	defaultLong = 32 << 10
	// bytesPerMicrosecond is about what a disk writes. Where syncs are slow, an entry is long only if writing it takes as long as one.
	bytesPerMicrosecond = 256
	// syncWindow is how many syncs the shortest is taken of. The others may have waited for further data, or for a processor.
	syncWindow = 32
)

// syncTime is how long a sync of the write-ahead log takes by itself. owner: Pebble's log writer, except for least
type syncTime struct {
	least    atomic.Int64 // microseconds, in the last window
	shortest time.Duration
	count    int
}

func (t *syncTime) note(took time.Duration) {
	if t.count == 0 || took < t.shortest {
		t.shortest = took
	}
	if t.count++; t.count == syncWindow {
		t.count = 0
		t.least.Store(t.shortest.Microseconds())
	}
}

// separates reports whether an entry with this many bytes of data goes to the value log.
func (s *Store) separates(key []byte, size int) bool {
	if size < s.longBytes || s.Format() < format.V3 || !keys.IsEntry(key) {
		return false
	}
	return s.fixedLong || int64(size) >= s.disk.syncTime.least.Load()*bytesPerMicrosecond
}

// placeValues hands the long entries of a batch to the value log, and completes their references. The batch must be applied next, under the
// same lock: it has the newest extents of its files.
func (s *Store) placeValues(b *Batch) {
	if len(b.long) == 0 {
		return
	}
	refs := make([]values.Ref, len(b.long))
	for i, e := range b.long {
		refs[i] = s.values.Append(e.data, e.sum)
		refs[i].Put(b.writes.Repr()[e.refAt:])
	}
	s.valueFiles.extend(b, refs)
}

// parseRef decodes what Pebble has for a key; ok is false if that is the value itself.
func parseRef(key, stored []byte) (ref reference, ok bool) {
	if len(stored) < refFixed || stored[0] != refMarker && stored[0] != plainRefMarker || !keys.IsEntry(key) {
		return ref, false
	}
	ref.Ref, ref.head = values.ParseRef(stored[1:]), stored[refFixed:]
	if stored[0] == refMarker {
		size := min(values.BlockSumsSize(ref.Length), len(ref.head))
		ref.sums, ref.head = ref.head[:size], ref.head[size:]
	}
	return ref, true
}

// refAt returns the reference that an iterator is at, if it is at one. It reads no blob file.
func refAt(it *pebble.Iterator) (ref reference, ok bool, err error) {
	if lazy := it.LazyValue(); lazy.Len() >= separateFrom {
		return ref, false, nil
	}
	stored, err := it.ValueAndErr()
	ref, ok = parseRef(it.Key(), stored)
	return ref, ok, Explain(err)
}

// ValueLen returns the length of the value that an iterator is at, without reading a long one.
func ValueLen(it *pebble.Iterator) (int, error) {
	if ref, ok, err := refAt(it); ok || err != nil {
		return len(ref.head) + int(ref.Length), err
	}
	lazy := it.LazyValue()
	return lazy.Len(), nil
}

// HeadAt returns the value that an iterator is at or, of an entry in the value log, only its head. It is borrowed until the iterator moves.
func HeadAt(it *pebble.Iterator) ([]byte, error) {
	stored, err := it.ValueAndErr()
	if ref, ok := parseRef(it.Key(), stored); ok {
		return ref.head, nil
	}
	return stored, Explain(err)
}

// Snapshot is the store at one moment. It keeps what is deleted afterwards on the disk, until it is closed.
type Snapshot struct {
	*pebble.Snapshot
	unpin func()
}

// Snapshot returns the store's present state.
func (s *Store) Snapshot() *Snapshot {
	at := &Snapshot{}
	at.unpin = s.pinValues(func() { at.Snapshot = s.DB.NewSnapshot() })
	return at
}

// Close releases the Snapshot.
func (at *Snapshot) Close() error {
	at.unpin()
	return at.Snapshot.Close()
}
