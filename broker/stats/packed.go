package stats

import (
	"encoding/binary"
	"slices"
)

// packedRows holds rows in a fifth of their size, oldest first. Each is varints: the length of the rest, the time, and the values.
type packedRows struct {
	bytes   []byte
	count   int32
	thinned int32 // the offset of the newest row that thin has kept
}

func (p *packedRows) push(r row) {
	var room [256]byte
	rest := binary.AppendVarint(room[:0], r.ms)
	for _, v := range r.values {
		rest = binary.AppendVarint(rest, v)
	}
	p.bytes = append(binary.AppendUvarint(p.bytes, uint64(len(rest))), rest...)
	p.count++
}

// at returns the time and the values of the row at an offset, and the offset of the next row.
func (p *packedRows) at(offset int) (ms int64, values []byte, next int) {
	length, n := binary.Uvarint(p.bytes[offset:])
	next = offset + n + int(length)
	ms, m := binary.Varint(p.bytes[offset+n:])
	return ms, p.bytes[offset+n+m : next], next
}

// trim drops the oldest rows while there are more than keep, or the following one is older than oldest too. follows is the time of the row
// behind the last. It reports whether it has dropped any.
func (p *packedRows) trim(oldest, follows int64, keep int) bool {
	from := 0
	for ; p.count > 0; p.count-- {
		_, _, next := p.at(from)
		second := follows
		if p.count > 1 {
			second, _, _ = p.at(next)
		}
		if second >= oldest && int(p.count) <= keep {
			break
		}
		from = next
	}
	p.bytes, p.thinned = slices.Delete(p.bytes, 0, from), max(p.thinned-int32(from), 0)
	return from > 0
}

// thin drops a row that is older than before if its neighbours are, and if these are at most coarseMs apart.
func (p *packedRows) thin(before int64) {
	for p.count > 2 {
		first, _, middle := p.at(int(p.thinned))
		if middle == len(p.bytes) {
			return
		}
		_, _, end := p.at(middle)
		if end == len(p.bytes) {
			return
		}
		switch last, _, _ := p.at(end); {
		case last >= before:
			return
		case last-first > coarseMs:
			p.thinned = int32(middle)
		default:
			p.bytes = slices.Delete(p.bytes, middle, end)
			p.count--
		}
	}
}

// appendColumn appends number i of each row to a list.
func (p *packedRows) appendColumn(list []Sample, i int) []Sample {
	for offset := 0; offset < len(p.bytes); {
		ms, values, next := p.at(offset)
		var value int64
		for range i + 1 {
			var n int
			value, n = binary.Varint(values)
			values = values[n:]
		}
		list, offset = append(list, Sample{Value: value, Time: ms}), next
	}
	return list
}
