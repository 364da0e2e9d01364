package entries

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// On disk, after the header of a packed entry: the number of stretches (4 bytes), each stretch's offset (4) and length (4), then the bytes
// of all stretches.
const (
	packedHead    = 4
	stretchOnDisk = 8
)

// parsePacked decodes the data of a packed entry.
func parsePacked(data []byte) (b oplog.Bytes, ok bool) {
	if len(data) < packedHead {
		return b, false
	}
	count := uint64(binary.LittleEndian.Uint32(data))
	data = data[packedHead:]
	if uint64(len(data)) < count*stretchOnDisk {
		return b, false
	}
	list := data[:count*stretchOnDisk]
	data = data[len(list):]
	stretches := make([]oplog.Stretch, 0, count)
	at := uint64(0)
	for ; len(list) > 0; list = list[stretchOnDisk:] {
		stretches = append(stretches, oplog.Stretch{Offset: binary.LittleEndian.Uint32(list), At: uint32(at)})
		at += uint64(binary.LittleEndian.Uint32(list[4:]))
	}
	if at != uint64(len(data)) {
		return b, false
	}
	return oplog.Packed(data, stretches), true
}

// Bytes reads what is stored of an entry's data.
func (s *Store) Bytes(index uint64) (oplog.Bytes, error) {
	e, err := s.Get(index)
	if err != nil {
		return oplog.Bytes{}, err
	}
	return s.open(&e)
}

// open returns a view of an entry's data, without copying it.
func (s *Store) open(e *Entry) (oplog.Bytes, error) {
	if e.Kind&packed == 0 {
		return oplog.Whole(e.Data), nil
	}
	b, ok := parsePacked(e.Data)
	if !ok {
		return oplog.Bytes{}, fmt.Errorf("%w: group %d, entry %d: not a packed entry", ErrDamaged, s.group, e.Index)
	}
	return b, nil
}

// PackTo adds to a batch the writes that pack the entries from..to. Only the live spans are kept, at their original addresses. It returns
// the entries' remaining size in bytes.
func (s *Store) PackTo(b *store.Batch, from, to uint64, spans []oplog.Span) (left int64, err error) {
	slices.SortFunc(spans, func(a, b oplog.Span) int { return cmp.Compare(a.Index, b.Index) })
	it, err := s.iterator(s.store.DB, from, to+1)
	if err != nil {
		return 0, s.explain(err)
	}
	defer func() { _ = it.Close() }() // a read has already returned its error
	next := from
	for len(spans) > 0 {
		n := 1
		for n < len(spans) && spans[n].Index == spans[0].Index {
			n++
		}
		index := spans[0].Index
		if index < next || index > to {
			bug("group %d: entry %d is none of %d to %d", s.group, index, next, to)
		}
		s.removeBetween(b, next, index)
		kept, err := s.packOne(b, it, index, oplog.Merge(spans[:n]))
		if err != nil {
			return 0, err
		}
		left += int64(kept)
		next, spans = index+1, spans[n:]
	}
	s.removeBetween(b, next, to+1)
	return left, nil
}

// rangeLeast is the smallest gap, in entries, that is removed with a range tombstone. Every range tombstone slows every read of the store
// until it is compacted, and a queue that is not consumed leaves a gap after each of its messages.
const rangeLeast = 64

// removeBetween adds the removal of the entries from <= index < to to a batch.
func (s *Store) removeBetween(b *store.Batch, from, to uint64) {
	if to-from >= rangeLeast {
		s.TruncateTo(b, from, to-1)
		return
	}
	var key [32]byte
	for index := from; index < to; index++ {
		b.Delete(s.generation.Entry(key[:0], index))
	}
}

// seek moves an iterator to an entry, without reading its data.
//
// An absent entry is no damage here. Entries are freed by the machine's newest state, not by the snapshot's, so a machine that replays its
// log or catches up may still take them for live.
func (s *Store) seek(it *pebble.Iterator, index uint64) error {
	key := s.generation.Entry(nil, index)
	if !it.SeekGE(key) || !bytes.Equal(it.Key(), key) {
		return fmt.Errorf("group %d, entry %d: %w", s.group, index, cmp.Or(store.Explain(it.Error()), oplog.ErrGone))
	}
	return nil
}

// An entry is not rewritten just to drop the headers of its messages: that would copy every backlog once more.
const (
	// savedShare: a rewrite must save more than 1/savedShare of the entry.
	savedShare = 64
	// It must also save more than headerMost bytes for each span, or more than 1/headerShare of the entry.
	headerMost  = 64
	headerShare = 3
)

// worthRewriting reports whether to replace data of one size by spans of another. If the store cannot rewrite blob files, an entry that
// stays would pin its whole file.
func (s *Store) worthRewriting(stored, size int, spans []oplog.Span) bool {
	tolerated := stored / savedShare
	if last := spans[len(spans)-1]; int(last.Offset+last.Length) <= stored { // otherwise it is packed, and has lost its headers
		tolerated = max(tolerated, min(len(spans)*headerMost, stored/headerShare))
	}
	return stored-size > tolerated || size < stored && !s.store.RewritesBlobs()
}

// packOne rewrites one entry. If that would save too little, its data is not even read.
func (s *Store) packOne(b *store.Batch, it *pebble.Iterator, index uint64, spans []oplog.Span) (kept int, err error) {
	if err := s.seek(it, index); err != nil {
		return 0, err
	}
	size := packedHead
	for _, span := range spans {
		size += stretchOnDisk + int(span.Length)
	}
	length, err := store.ValueLen(it)
	if stored := length - entryHead; err == nil && stored >= 0 && !s.worthRewriting(stored, size, spans) {
		return Footprint(stored), nil
	}
	e, _, err := s.entryAt(s.store.DB, it)
	if err != nil {
		return 0, fmt.Errorf("group %d, entry %d: %w", s.group, index, err)
	}
	return s.rewrite(b, &e, spans, size)
}

// rewrite replaces an entry with a packed one, whose data has this size.
func (s *Store) rewrite(b *store.Batch, e *Entry, spans []oplog.Span, size int) (kept int, err error) {
	index := e.Index
	have, err := s.open(e)
	if err != nil {
		return 0, err
	}
	data := binary.LittleEndian.AppendUint32(make([]byte, 0, size), uint32(len(spans)))
	for _, span := range spans {
		data = binary.LittleEndian.AppendUint32(data, span.Offset)
		data = binary.LittleEndian.AppendUint32(data, span.Length)
	}
	for _, span := range spans {
		part, err := have.Read(span.Offset, span.Length)
		if err != nil {
			return 0, fmt.Errorf("group %d, entry %d, bytes %d to %d: %w", s.group, index, span.Offset, span.Offset+span.Length, err)
		}
		data = append(data, part...)
	}
	s.replace(b, &Entry{Index: index, Term: e.Term, Kind: e.Kind | packed, Data: data})
	return Footprint(len(data)), nil
}
