package runs

import (
	"encoding/binary"
	"slices"
)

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
	var scratch [packScratch]byte
	var p packer
	dst := scratch[:0]
	for i := range runs {
		dst = p.add(dst, &runs[i])
	}
	return p.finish(dst)
}

// packer encodes a block run by run. The zero value begins one.
type packer struct {
	block     // without its data, which the caller holds
	prev  Run // the last that was added
	same  int // runs at the end that differ from the one before only in an index that rises by one; not encoded yet
}

// add appends a run to the data of the block.
func (p *packer) add(dst []byte, r *Run) []byte {
	if p.runs++; p.runs == 1 {
		p.first = r.Index
	}
	p.first, p.last = min(p.first, r.Index), max(p.last, r.Index)
	if p.runs > 1 && r.Index == p.prev.Index+1 && r.Offset == p.prev.Offset && r.Count == p.prev.Count && r.alike(&p.prev) {
		p.same++
	} else {
		dst = packOne(p.flush(dst), &p.prev, r)
	}
	p.prev = *r
	return dst
}

// flush appends what add has held back.
func (p *packer) flush(dst []byte) []byte {
	switch p.same {
	case 0:
	case 1:
		before := p.prev
		before.Index--
		dst = packOne(dst, &before, &p.prev)
	default:
		dst = binary.AppendUvarint(append(dst, packSame), uint64(p.same))
	}
	p.same = 0
	return dst
}

// finish returns the block, with a copy of its data, and begins the next.
func (p *packer) finish(dst []byte) block {
	b := p.block
	dst = p.flush(dst)
	b.data = append(make([]byte, 0, len(dst)), dst...)
	*p = packer{}
	return b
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
	dst = slices.Grow(dst, b.runs)
	u := unpacker{data: b.data}
	var r Run
	for range b.runs {
		u.next(&r)
		dst = append(dst, r)
	}
	return dst
}

// touches reports whether the block may have runs in the entries from <= index < to.
func (b *block) touches(from, to uint64) bool { return b.first < to && b.last >= from }

// within visits the runs in the entries from <= index < to.
func (b *block) within(from, to uint64, visit func(*Run)) {
	if !b.touches(from, to) {
		return
	}
	u := unpacker{data: b.data}
	var r, lent Run // the next run is decoded from r
	for range b.runs {
		if u.next(&r); r.Index >= from && r.Index < to {
			lent = r
			visit(&lent)
		}
	}
}

// unpacker reads what pack wrote. It does not validate: the bytes come from this process or from a checksummed snapshot.
type unpacker struct {
	data []byte
	at   int
	same uint64 // runs that are left of a packSame
}

func (u *unpacker) byte() byte {
	u.at++
	return u.data[u.at-1]
}

// uvarint is binary.Uvarint without its checks, so that it is inlined: a start decodes every run.
func (u *unpacker) uvarint() (v uint64) {
	for shift := uint(0); ; shift += 7 {
		b := u.byte()
		if v |= uint64(b&0x7f) << (shift & 63); b < 0x80 {
			return v
		}
	}
}

// uvarintOrZero is uvarint for data whose last zeros were left out.
func (u *unpacker) uvarintOrZero() uint64 {
	if u.at == len(u.data) {
		return 0
	}
	return u.uvarint()
}

func (u *unpacker) varint() int64 {
	v := u.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// next turns a run into the one that follows it.
func (u *unpacker) next(r *Run) {
	if u.same == 0 && u.data[u.at] == packSame {
		u.at++
		u.same = u.uvarint()
	}
	if u.same > 0 {
		u.same--
		r.Index++
		return
	}
	common := u.byte()
	switch {
	case common&packIndexNext != 0:
		r.Index++
	case common&packIndexSame == 0:
		r.Index += uint64(u.varint())
	}
	if common&packOffset == 0 {
		r.Offset = uint32(u.uvarint())
	}
	if common&packShape == 0 {
		r.Stride, r.Count, r.Size = uint32(u.uvarint()), uint32(u.uvarint()), uint32(u.uvarint())
	}
	if common&packExpires == 0 {
		r.Expires += u.varint()
	}
	if common&packFlags == 0 {
		r.Priority, r.Flags = u.byte(), u.byte()
	}
	if common&packCounts == 0 {
		r.Deliveries, r.Acquired = uint32(u.uvarint()), uint32(u.uvarint())
		r.Due += u.varint()
	} else {
		r.Deliveries, r.Acquired, r.Due = 0, 0, 0
	}
}
