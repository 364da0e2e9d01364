package oplog

import (
	"fmt"
	"slices"
)

// retained is the memory of a Direct log: the entries that have live bytes, by index.
//
// An entry without live bytes is dropped, and one with few is packed (pack.go). So memory use follows the live data, however old and scattered that is.
type retained struct {
	next     uint64 // index of the next entry
	applied  uint64 // entries up to here have been applied
	segments map[uint64]*segment
	recent   *segment // cache of the last lookup
	dying    []uint64 // entries whose last bytes may have died since the last sweep

	held        int64 // bytes of memory
	reclaimable int64 // of these, what packing would free
	round       []*segment
}

// segmentEntries is how many entries a segment has.
const segmentEntries = 256

// segment holds the entries from index number*segmentEntries on.
type segment struct {
	number      uint64
	kept        []keptEntry
	places      []uint8 // position of each of kept in the segment; nil: its index in kept
	alive       int     // entries that are not dropped
	reclaimable int64
}

// keptEntry is one entry: whole, or packed to the spans that were live when it was packed.
type keptEntry struct {
	Bytes
	live int64
}

// keptSize is the memory of an entry apart from its bytes.
const keptSize = 56

func newRetained() retained { return retained{next: 1, segments: map[uint64]*segment{}} }

func (r *retained) add(data []byte) uint64 {
	index := r.next
	r.next++
	s := r.recent
	if number := index / segmentEntries; s == nil || s.number != number {
		if s = r.segments[number]; s == nil {
			s = &segment{number: number, kept: make([]keptEntry, index%segmentEntries, segmentEntries)}
			r.segments[number] = s
			r.held += s.size()
		}
		r.recent = s
	}
	if data == nil {
		data = []byte{}
	}
	s.kept = append(s.kept, keptEntry{Bytes: Whole(data)})
	s.alive++
	r.held += int64(len(data))
	return index
}

// find returns an entry that is not dropped, and its segment.
func (r *retained) find(index uint64) (*segment, *keptEntry) {
	s := r.recent
	if number := index / segmentEntries; s == nil || s.number != number {
		if s = r.segments[number]; s == nil {
			return nil, nil
		}
		r.recent = s
	}
	k := s.at(uint8(index % segmentEntries))
	if k == nil || k.gone() {
		return nil, nil
	}
	return s, k
}

func (s *segment) at(place uint8) *keptEntry {
	if s.places == nil {
		if int(place) >= len(s.kept) {
			return nil
		}
		return &s.kept[place]
	}
	if i, found := slices.BinarySearch(s.places, place); found {
		return &s.kept[i]
	}
	return nil
}

// size returns the memory of a segment apart from its entries' bytes.
func (s *segment) size() int64 { return keptSize * int64(cap(s.kept)) }

// gone reports whether the entry was dropped.
func (k *keptEntry) gone() bool { return k.data == nil }

func (k *keptEntry) size() int64 { return int64(k.Size()) }

func (r *retained) account(index uint64, bytes int64) {
	s, k := r.find(index)
	if k == nil {
		bug("entry %d is gone, and %d bytes of it are said to be live", index, bytes)
	}
	before := k.reclaimable()
	k.live += bytes
	if k.live < 0 {
		bug("entry %d: %d more bytes released than were live", index, -k.live)
	}
	if index > r.applied {
		return
	}
	r.addReclaimable(s, k.reclaimable()-before)
	if k.live == 0 {
		r.dying = append(r.dying, index)
	}
}

func (r *retained) addReclaimable(s *segment, bytes int64) {
	s.reclaimable += bytes
	r.reclaimable += bytes
}

// dyingKept is the largest capacity that retained.dying keeps. A purge lists every entry.
const dyingKept = 1 << 12

// settle is called once the entries up to index have been applied. Dead entries, new or old, are dropped only here, because the machine's
// effects may still have had to read them.
func (r *retained) settle(index uint64) {
	for r.applied < index {
		r.applied++
		if s, k := r.find(r.applied); k != nil {
			r.addReclaimable(s, k.reclaimable())
			r.drop(r.applied)
		}
	}
	for _, index := range r.dying {
		r.drop(index)
	}
	if r.dying = r.dying[:0]; cap(r.dying) > dyingKept {
		r.dying = nil
	}
}

// drop forgets an entry if it has no live bytes.
func (r *retained) drop(index uint64) {
	s, k := r.find(index)
	if k == nil || k.live > 0 {
		return
	}
	r.addReclaimable(s, -k.reclaimable())
	r.held -= k.size()
	*k = keptEntry{}
	s.alive--
	if r.next < (s.number+1)*segmentEntries {
		return // the segment is still being filled
	}
	switch {
	case s.alive == 0:
		delete(r.segments, s.number)
		r.held -= s.size()
		if r.recent == s {
			r.recent = nil
		}
	case s.alive*4 <= len(s.kept):
		r.held -= s.size()
		s.thin()
		r.held += s.size()
	}
}

// thin removes the slots of dropped entries.
func (s *segment) thin() {
	kept, places := make([]keptEntry, 0, s.alive), make([]uint8, 0, s.alive)
	for i := range s.kept {
		if s.kept[i].gone() {
			continue
		}
		place := uint8(i)
		if s.places != nil {
			place = s.places[i]
		}
		kept, places = append(kept, s.kept[i]), append(places, place)
	}
	s.kept, s.places = kept, places
}

func (r *retained) read(span Span) ([]byte, error) {
	_, k := r.find(span.Index)
	if k == nil {
		return nil, ErrGone
	}
	return k.Read(span.Offset, span.Length)
}

func bug(format string, values ...any) { panic("oplog: " + fmt.Sprintf(format, values...)) }
