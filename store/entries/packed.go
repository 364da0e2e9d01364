package entries

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/oplog"
)

// On disk, behind the head of a packed entry: count of stretches 4 bytes, of each its offset 4 and its length 4, then the
// bytes of all.
const (
	packedHead    = 4
	stretchOnDisk = 8
)

// parsePacked opens what stands behind the head of a packed entry.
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

// open makes the data of an entry readable where they lie.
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

// PackTo adds to a batch what replaces the entries from..to, of which only spans are live: these stay, at their addresses.
// It gives the bytes that are left of the entries.
func (s *Store) PackTo(b *pebble.Batch, from, to uint64, spans []oplog.Span) (left int64, err error) {
	slices.SortFunc(spans, func(a, b oplog.Span) int { return cmp.Compare(a.Index, b.Index) })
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
		if index > next {
			s.TruncateTo(b, next, index-1)
		}
		kept, err := s.packOne(b, index, oplog.Merge(spans[:n]))
		if err != nil {
			return 0, err
		}
		left += int64(kept)
		next, spans = index+1, spans[n:]
	}
	if next <= to {
		s.TruncateTo(b, next, to)
	}
	return left, nil
}

// packOne rewrites one entry, unless that would bring nothing.
func (s *Store) packOne(b *pebble.Batch, index uint64, spans []oplog.Span) (kept int, err error) {
	e, err := s.Get(index)
	if err != nil {
		return 0, err
	}
	size := packedHead
	for _, span := range spans {
		size += stretchOnDisk + int(span.Length)
	}
	if size >= len(e.Data) {
		return Footprint(len(e.Data)), nil
	}
	have, err := s.open(&e)
	if err != nil {
		return 0, err
	}
	data := make([]byte, entryHead, entryHead+size)
	putHead(data, &Entry{Kind: e.Kind | packed, Term: e.Term})
	data = binary.LittleEndian.AppendUint32(data, uint32(len(spans)))
	for _, span := range spans {
		data = binary.LittleEndian.AppendUint32(data, span.Offset)
		data = binary.LittleEndian.AppendUint32(data, span.Length)
	}
	for _, span := range spans {
		bytes, err := have.Read(span.Offset, span.Length)
		if err != nil {
			return 0, fmt.Errorf("group %d, entry %d, bytes %d to %d: %w", s.group, index, span.Offset, span.Offset+span.Length, err)
		}
		data = append(data, bytes...)
	}
	if err := b.Set(s.generation.Entry(nil, index), data, nil); err != nil {
		bug("group %d, entry %d: %v", s.group, index, err)
	}
	return Footprint(len(data) - entryHead), nil
}
