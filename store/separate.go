package store

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/values"
)

// From format 3 on, the data of a long entry goes to the value log (package values), and Pebble gets a reference: refMarker, a values.Ref,
// and the entry's head. No reference reaches the disk before its value, because the write-ahead log syncs the value log before each of its
// own writes (logFile.flush), and Pebble closes a log before it flushes that log's memtable.

// refMarker is the first byte of a reference. No entry begins with it.
const refMarker = 0xff

// refPlaceholder stands in a batch until it is committed.
var refPlaceholder = [1 + values.RefSize]byte{refMarker}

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
func parseRef(key, stored []byte) (ref values.Ref, head []byte, ok bool) {
	if len(stored) < len(refPlaceholder) || stored[0] != refMarker || !keys.IsEntry(key) {
		return ref, nil, false
	}
	return values.ParseRef(stored[1:]), stored[len(refPlaceholder):], true
}

// refAt returns the reference that an iterator is at, if it is at one. It reads no blob file.
func refAt(it *pebble.Iterator) (ref values.Ref, head []byte, ok bool, err error) {
	if lazy := it.LazyValue(); lazy.Len() >= separateFrom {
		return ref, nil, false, nil
	}
	stored, err := it.ValueAndErr()
	ref, head, ok = parseRef(it.Key(), stored)
	return ref, head, ok, Explain(err)
}

// ValueLen returns the length of the value that an iterator is at, without reading a long one.
func ValueLen(it *pebble.Iterator) (int, error) {
	if ref, head, ok, err := refAt(it); ok || err != nil {
		return len(head) + int(ref.Length), err
	}
	lazy := it.LazyValue()
	return lazy.Len(), nil
}

// HeadAt returns the value that an iterator is at or, of an entry in the value log, only its head. It is borrowed until the iterator moves.
func HeadAt(it *pebble.Iterator) ([]byte, error) {
	stored, err := it.ValueAndErr()
	if _, head, ok := parseRef(it.Key(), stored); ok {
		return head, nil
	}
	return stored, Explain(err)
}

// ValueAt returns the value that an iterator over r is at, which the caller owns. If r is the database itself, an entry that was removed
// since the iterator was made may yield an ErrDamaged that is also pebble.ErrNotFound.
func (s *Store) ValueAt(r pebble.Reader, it *pebble.Iterator) ([]byte, error) {
	stored, err := it.ValueAndErr()
	if err != nil {
		return nil, Explain(err)
	}
	return s.resolve(r, it.Key(), bytes.Clone(stored))
}

// resolve returns the value of a key, for which r had stored. Nothing keeps the value log from dropping a value while it is looked up, so
// one that cannot be read is damaged only if r still refers to it.
func (s *Store) resolve(r pebble.Reader, key, stored []byte) ([]byte, error) {
	for {
		ref, head, ok := parseRef(key, stored)
		if !ok {
			return stored, nil
		}
		value := make([]byte, len(head)+int(ref.Length))
		damage := Explain(s.values.Read(ref, value[copy(value, head):]))
		if damage == nil {
			return value, nil
		}
		if !errors.Is(damage, ErrDamaged) {
			return nil, damage
		}
		now, there, err := GetIn(r, key)
		switch {
		case err != nil:
			return nil, err
		case !there:
			return nil, fmt.Errorf("%w: %w", damage, pebble.ErrNotFound)
		case bytes.Equal(now, stored):
			s.disk.blobs.onDamage(damage)
			return nil, damage
		}
		stored = now
	}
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
