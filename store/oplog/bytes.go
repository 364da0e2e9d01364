package oplog

import (
	"cmp"
	"slices"
)

// Bytes is what a log keeps of an entry's data: all of it, or the stretches that were live when it was packed.
type Bytes struct {
	data      []byte
	stretches []Stretch // nil while whole
}

// Stretch is a span that was kept of a packed entry. Its bytes extend from At to the At of the next stretch.
type Stretch struct {
	Offset uint32 // in the original data
	At     uint32 // in the packed data
}

// stretchSize is the size of a Stretch in memory.
const stretchSize = 8

// Whole wraps the data of an entry that is not packed.
func Whole(data []byte) Bytes { return Bytes{data: data} }

// Packed wraps the data of a packed entry. The stretches must be in order, within data, and not nil.
func Packed(data []byte, stretches []Stretch) Bytes { return Bytes{data, stretches} }

// Size returns the memory held, in bytes.
func (b *Bytes) Size() int { return len(b.data) + stretchSize*len(b.stretches) }

// Read returns the bytes of a span; they stay valid, and must not be modified. It returns ErrGone for bytes that were not live when the entry was packed.
func (b *Bytes) Read(offset, length uint32) ([]byte, error) {
	from, end := uint64(offset), uint64(len(b.data))
	if b.stretches != nil {
		i, found := slices.BinarySearchFunc(b.stretches, offset, func(s Stretch, at uint32) int { return cmp.Compare(s.Offset, at) })
		if !found {
			i--
		}
		if i < 0 {
			return nil, ErrGone
		}
		if i+1 < len(b.stretches) {
			end = uint64(b.stretches[i+1].At)
		}
		from = uint64(b.stretches[i].At) + uint64(offset-b.stretches[i].Offset)
	}
	if from+uint64(length) > end {
		return nil, ErrGone
	}
	return b.data[from : from+uint64(length) : from+uint64(length)], nil
}

// Excerpt returns a copy of the available parts of a span, readable at the same addresses.
func (b *Bytes) Excerpt(offset, length uint32) Bytes {
	stretches := b.stretches
	if stretches == nil {
		stretches = []Stretch{{}}
	}
	part := Bytes{stretches: []Stretch{}}
	for i, s := range stretches {
		size := uint64(len(b.data)) - uint64(s.At)
		if i+1 < len(stretches) {
			size = uint64(stretches[i+1].At - s.At)
		}
		from, to := max(offset, s.Offset), min(uint64(offset)+uint64(length), uint64(s.Offset)+size)
		if uint64(from) < to {
			part.stretches = append(part.stretches, Stretch{Offset: from, At: uint32(len(part.data))})
			part.data = append(part.data, b.data[s.At+from-s.Offset:][:to-uint64(from)]...)
		}
	}
	return part
}

// Stretches returns the stretches of a packed entry.
func (b *Bytes) Stretches() (list [][]byte) {
	for i, s := range b.stretches {
		end := len(b.data)
		if i+1 < len(b.stretches) {
			end = int(b.stretches[i+1].At)
		}
		list = append(list, b.data[s.At:end])
	}
	return list
}

// Merge joins spans of one entry that touch or overlap, so that bytes that are later read together stay contiguous. It sorts and overwrites spans.
func Merge(spans []Span) []Span {
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.Offset, b.Offset) })
	merged := spans[:0]
	for _, s := range spans {
		if n := len(merged); n > 0 && s.Offset <= merged[n-1].Offset+merged[n-1].Length {
			last := &merged[n-1]
			last.Length = max(last.Offset+last.Length, s.Offset+s.Length) - last.Offset
			continue
		}
		merged = append(merged, s)
	}
	return merged
}
