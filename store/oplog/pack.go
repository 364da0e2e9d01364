package oplog

import (
	"cmp"
	"slices"
)

// Packing copies the live bytes of an entry together and frees the rest; addresses do not change. It pays only for entries that are mostly
// dead, and only the machine knows which bytes are live. Asking it costs a walk through all its queues. So packing waits until there is
// much to gain, and then goes through the segments in rounds, one after each Apply. Each round frees much or covers much, so the cost of
// the walk stays in proportion to the gain.
const (
	// packLeast is how much packing must be able to free before it begins, in addition to a quarter of the memory held.
	packLeast = 16 << 20
	// packRound bounds the bytes that one round frees, and those that it copies.
	packRound = 16 << 20
	// packReach bounds the range of segments that one round covers, and so the machine's work.
	packReach = 4096
	// packSlack is how much an entry may hold beyond twice its live bytes.
	packSlack = 64
)

// reclaimable returns the memory that packing the entry would free.
func (k *keptEntry) reclaimable() int64 { return max(k.size()-2*k.live-packSlack, 0) }

// pack does a round of packing, if one is due.
func (r *retained) pack(m Machine) {
	if len(r.round) == 0 {
		if r.reclaimable < packLeast+r.held/4 {
			return
		}
		for _, s := range r.segments {
			if s.reclaimable > 0 {
				r.round = append(r.round, s)
			}
		}
		slices.SortFunc(r.round, func(a, b *segment) int { return cmp.Compare(a.number, b.number) })
	}
	for len(r.round) > 0 && r.round[0].reclaimable == 0 { // freed meanwhile
		r.round = r.round[1:]
	}
	if len(r.round) == 0 {
		return
	}
	n := r.roundSize()
	first, last := r.round[0].number, r.round[n-1].number
	r.round = r.round[n:]
	found := map[uint64][]Span{}
	m.Live(first*segmentEntries, (last+1)*segmentEntries, func(span Span) {
		if _, k := r.find(span.Index); k != nil && k.reclaimable() > 0 {
			found[span.Index] = append(found[span.Index], span)
		}
	})
	for index, spans := range found {
		s, k := r.find(index)
		r.addReclaimable(s, -k.reclaimable())
		r.held -= k.size()
		k.pack(spans)
		r.held += k.size()
		r.addReclaimable(s, k.reclaimable())
	}
}

// roundSize returns how many of the remaining segments the next round takes.
func (r *retained) roundSize() int {
	freed, copied := int64(0), int64(0)
	for i, s := range r.round {
		if i > 0 && (freed >= packRound || copied >= packRound || s.number-r.round[0].number >= packReach) {
			return i
		}
		freed += s.reclaimable
		for j := range s.kept {
			copied += s.kept[j].live
		}
	}
	return len(r.round)
}

// pack keeps only the bytes of spans.
func (k *keptEntry) pack(spans []Span) {
	merged, size := Merge(spans), 0
	for _, s := range merged {
		size += int(s.Length)
	}
	packed := Packed(make([]byte, 0, size), make([]Stretch, 0, len(merged)))
	for _, s := range merged {
		data, err := k.Read(s.Offset, s.Length)
		if err != nil {
			bug("entry %d: bytes %d to %d are said to be live, and are not here", s.Index, s.Offset, s.Offset+s.Length)
		}
		packed.stretches = append(packed.stretches, Stretch{Offset: s.Offset, At: uint32(len(packed.data))})
		packed.data = append(packed.data, data...)
	}
	k.Bytes = packed
}
