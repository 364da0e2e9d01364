package runs

import "encoding/binary"

// A packed run is one byte of flags for the fields it shares with the previous run, followed by the other fields as varints. A sequence of
// runs that differ only in their index, which rises by one, is packSame and a count.
const (
	packIndexNext = 1 << iota // index is one more
	packIndexSame             // index is the same
	packOffset                // same offset
	packShape                 // same stride, count and size
	packExpires               // same expiration
	packFlags                 // same priority and flags
	packCounts                // no deliveries, no acquisitions, not delayed

	packSame = 0x80
)

// packScratch is the size of a block whose runs differ in most fields.
const packScratch = 4096

// pack encodes runs.
func pack(runs []Run) block {
	b := block{runs: len(runs), first: runs[0].Index, last: runs[0].Index}
	var scratch [packScratch]byte
	dst := scratch[:0]
	var prev Run
	for i := 0; i < len(runs); {
		if n := same(prev, runs[i:]); i > 0 && n > 1 {
			dst = binary.AppendUvarint(append(dst, packSame), uint64(n))
			prev = runs[i+n-1]
			i += n
		} else {
			dst = packOne(dst, &prev, &runs[i])
			prev = runs[i]
			i++
		}
		b.first, b.last = min(b.first, prev.Index), max(b.last, prev.Index)
	}
	b.data = append(make([]byte, 0, len(dst)), dst...)
	return b
}

// same counts the runs that differ from the one before only in an index that rises by one.
func same(prev Run, runs []Run) int {
	for n := range runs {
		prev.Index++
		if runs[n] != prev {
			return n
		}
	}
	return len(runs)
}

func packOne(dst []byte, prev, r *Run) []byte {
	at := len(dst)
	dst = append(dst, 0)
	var common byte
	switch r.Index {
	case prev.Index + 1:
		common |= packIndexNext
	case prev.Index:
		common |= packIndexSame
	default:
		dst = binary.AppendVarint(dst, int64(r.Index-prev.Index))
	}
	if r.Offset == prev.Offset {
		common |= packOffset
	} else {
		dst = binary.AppendUvarint(dst, uint64(r.Offset))
	}
	if r.Stride == prev.Stride && r.Count == prev.Count && r.Size == prev.Size {
		common |= packShape
	} else {
		dst = binary.AppendUvarint(dst, uint64(r.Stride))
		dst = binary.AppendUvarint(dst, uint64(r.Count))
		dst = binary.AppendUvarint(dst, uint64(r.Size))
	}
	if r.Expires == prev.Expires {
		common |= packExpires
	} else {
		dst = binary.AppendVarint(dst, r.Expires-prev.Expires)
	}
	if r.Priority == prev.Priority && r.Flags == prev.Flags {
		common |= packFlags
	} else {
		dst = append(dst, r.Priority, r.Flags)
	}
	if r.Deliveries == 0 && r.Acquired == 0 && r.Due == 0 {
		common |= packCounts
	} else {
		dst = binary.AppendUvarint(dst, uint64(r.Deliveries))
		dst = binary.AppendUvarint(dst, uint64(r.Acquired))
		dst = binary.AppendVarint(dst, r.Due-prev.Due)
	}
	dst[at] = common
	return dst
}

// unpack appends the runs of b to dst.
func unpack(b block, dst []Run) []Run {
	u := unpacker{data: b.data}
	var prev Run
	for n := 0; n < b.runs; {
		if u.data[0] == packSame {
			u.data = u.data[1:]
			for k := u.uvarint(); k > 0; k-- {
				prev.Index++
				dst = append(dst, prev)
				n++
			}
			continue
		}
		prev = u.one(prev)
		dst = append(dst, prev)
		n++
	}
	return dst
}

// unpacker reads what pack wrote. It does not validate: the bytes come from this process or from a checksummed snapshot.
type unpacker struct{ data []byte }

func (u *unpacker) uvarint() uint64 {
	v, n := binary.Uvarint(u.data)
	u.data = u.data[n:]
	return v
}

func (u *unpacker) varint() int64 {
	v, n := binary.Varint(u.data)
	u.data = u.data[n:]
	return v
}

func (u *unpacker) one(prev Run) Run {
	r := prev
	common := u.data[0]
	u.data = u.data[1:]
	switch {
	case common&packIndexNext != 0:
		r.Index = prev.Index + 1
	case common&packIndexSame == 0:
		r.Index = prev.Index + uint64(u.varint())
	}
	if common&packOffset == 0 {
		r.Offset = uint32(u.uvarint())
	}
	if common&packShape == 0 {
		r.Stride, r.Count, r.Size = uint32(u.uvarint()), uint32(u.uvarint()), uint32(u.uvarint())
	}
	if common&packExpires == 0 {
		r.Expires = prev.Expires + u.varint()
	}
	if common&packFlags == 0 {
		r.Priority, r.Flags = u.data[0], u.data[1]
		u.data = u.data[2:]
	}
	r.Deliveries, r.Acquired, r.Due = 0, 0, 0
	if common&packCounts == 0 {
		r.Deliveries, r.Acquired = uint32(u.uvarint()), uint32(u.uvarint())
		r.Due = prev.Due + u.varint()
	}
	return r
}
