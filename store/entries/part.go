package entries

import (
	"encoding/binary"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// ReadCost is about how many bytes take as long to read as one more request does.
const ReadCost = 16 << 10

// tableGuess is how much of a packed entry is read in the hope that it has the whole table of stretches.
const tableGuess = 4 << 10

// readPart reads only what an entry has of a span. ok is false if that fails, would not save half of the cost, or would cost much more
// than callers expect, as in the large blocks of a huge entry.
func readPart(v *store.Value, span oplog.Span) (part oplog.Bytes, ok bool) {
	head, length, block, ok := v.InParts()
	spare := length/2 - int64(span.Length) - ReadCost
	if !ok || len(head) != entryHead || spare < 0 || block > max(ReadCost, int64(span.Length)) {
		return part, false
	}
	stretches, from, to := []oplog.Stretch{{Offset: span.Offset}}, int64(span.Offset), min(end(span), length)
	if Kind(head[0])&packed != 0 {
		table, ok := readTable(v, spare-ReadCost)
		if !ok {
			return part, false
		}
		if stretches, from, to = findPacked(table, span); stretches == nil {
			return oplog.Packed(nil, []oplog.Stretch{}), true
		}
	}
	data, ok := v.Part(from, to)
	return oplog.Packed(data, stretches), ok
}

func end(s oplog.Span) int64 { return int64(s.Offset) + int64(s.Length) }

// findPacked returns the stretches that a packed entry has of a span, and where their bytes lie in its data.
func findPacked(table []byte, span oplog.Span) (stretches []oplog.Stretch, from, to int64) {
	at := int64(len(table))
	for row := table[packedHead:]; len(row) > 0; row = row[stretchOnDisk:] {
		offset, length := int64(binary.LittleEndian.Uint32(row)), int64(binary.LittleEndian.Uint32(row[4:]))
		if first, last := max(offset, int64(span.Offset)), min(offset+length, end(span)); first < last {
			if stretches == nil {
				from = at + first - offset
			}
			stretches = append(stretches, oplog.Stretch{Offset: uint32(first), At: uint32(at + first - offset - from)})
			to = at + last - offset
		}
		at += length
	}
	return stretches, from, to
}

// readTable returns what a packed entry has before the bytes of its stretches, if that is at most so long.
func readTable(v *store.Value, most int64) (table []byte, ok bool) {
	if most < tableGuess {
		return nil, false
	}
	if table, ok = v.Part(0, tableGuess); !ok {
		return nil, false
	}
	switch size := packedHead + int64(binary.LittleEndian.Uint32(table))*stretchOnDisk; {
	case size <= tableGuess:
		return table[:size], true
	case size <= most:
		return v.Part(0, size)
	}
	return nil, false
}
