package runs

import (
	"cmp"
	"math"

	"github.com/warrenmq/warren/broker/queue/codec"
)

// Snapshots store runs packed, as in memory. Counts and sums that follow from the runs are not written.

// Code writes or reads a place.
func (p *Place) Code(w *codec.Codec) {
	w.Int64(&p.Index)
	w.Int32(&p.Offset)
}

// Code writes or reads a run, as a block of one.
func (r *Run) Code(w *codec.Codec) {
	if !w.Reading {
		var scratch [64]byte
		b := block{data: packOne(scratch[:0], &Run{}, r), runs: 1, first: r.Index, last: r.Index}
		b.code(w)
		return
	}
	var list []Run
	codeRuns(w, &list, 0)
	if w.Require(len(list) == 1); !w.Bad {
		*r = list[0]
	}
}

// codeRuns codes a list as one block, without the runs at its front that were consumed.
func codeRuns(w *codec.Codec, list *[]Run, consumed int) {
	var b block
	if len(*list) > consumed {
		b = pack((*list)[consumed:])
	}
	if b.code(w); w.Reading && !w.Bad {
		*list = unpack(b, nil)
	}
}

func (b *block) code(w *codec.Codec) {
	if b.codeHead(w) {
		w.Bytes(&b.data)
	}
}

// codeHead reports whether the block's data follow.
func (b *block) codeHead(w *codec.Codec) bool {
	if w.Int32(&b.runs); b.runs > 0 {
		w.Int64(&b.first, &b.last)
	}
	return b.runs > 0
}

// Code writes the lanes, or reads them into new ones with as many priorities.
func (l *Lanes) Code(w *codec.Codec) {
	for i := range l.filled {
		w.Int64(&l.filled[i])
	}
	for p := range l.List {
		if l.filled[p>>6]&(1<<(p&63)) != 0 {
			l.Lane(p).code(w)
		}
	}
}

func (l *Lane) code(w *codec.Codec) {
	codeRuns(w, &l.head, l.at)
	w.List(&l.blocks, func(b *block) { b.code(w) })
	codeRuns(w, &l.tail, 0)
	if w.Reading && !w.Bad {
		l.Each(addTo(&l.Count, &l.Bytes))
	}
}

// Code writes the returned messages as one block, or reads them into the zero value.
func (t *Returns) Code(w *codec.Codec) {
	if w.Reading {
		var b block
		if b.codeHead(w) {
			b.data = w.Take(w.Count(0))
		}
		if !w.Bad {
			b.within(0, math.MaxUint64, func(r *Run) { t.putLast(*r) })
		}
		return
	}
	size := 0 // the block may be too large to keep, so it is encoded twice
	if b := t.encode(func(data []byte) { size += len(data) }); b.codeHead(w) {
		w.Count(size)
		t.encode(w.Put)
	}
}

// encode hands the data of a block of all runs to put, piece by piece, and returns the block without them.
func (t *Returns) encode(put func([]byte)) block {
	var p packer
	var data []byte
	t.Each(func(r *Run) {
		if data = p.add(data, r); len(data) >= packScratch {
			put(data)
			data = data[:0]
		}
	})
	put(p.flush(data))
	return p.block
}

// inPages stands in place of a ledger's count of chunks if a count of pages follows.
const inPages = math.MaxInt32

// Code writes the ledger, or reads it into the zero value. It writes chunk by chunk, each with what item codes. If paged, a long ledger is
// written in full pages instead, which are several times smaller, and have what note codes.
func (l *Ledger[N]) Code(w *codec.Codec, paged bool, item func(*Noted[N]), note func(*N, *codec.Codec)) {
	chunks := l.chunks()
	n := chunks
	if paged && chunks > 2*pageRuns {
		n = inPages
	}
	one := func(c *Chunk[N]) {
		w.Int64(&c.First, &c.Open)
		item(&c.Item)
	}
	switch n = w.Count(n); {
	case n == inPages && paged:
		l.codePages(w, (chunks+pageRuns-1)/pageRuns, note)
	case !w.Reading:
		l.Each(one)
	default:
		for ; n > 0 && !w.Bad; n-- {
			var c Chunk[N]
			one(&c)
			l.restore(c)
		}
	}
}

func (l *Ledger[N]) codePages(w *codec.Codec, pages int, note func(*N, *codec.Codec)) {
	if pages = w.Count(pages); !w.Reading {
		packChunks(l.Each, func(_ uint64, p *packedChunks[N]) { p.code(w, note) })
		return
	}
	for ; pages > 0 && !w.Bad; pages-- {
		var p packedChunks[N]
		if p.code(w, note); !w.Bad {
			p.each(func(c *Chunk[N]) bool { l.restore(*c); return true })
		}
	}
}

func (p *packedChunks[N]) code(w *codec.Codec, note func(*N, *codec.Codec)) {
	p.runs.code(w)
	w.Bytes(&p.numbers)
	w.List(&p.notes, func(n *repeatedNote[N]) {
		w.Int32(&n.chunks)
		note(&n.note, w)
	})
}

// Code writes the wheel, or reads it into the zero value.
func (w *Wheel) Code(c *codec.Codec) {
	if !c.Reading {
		cmp.Or(w.slots, &noSlots).code(c)
		return
	}
	read := &slots{}
	if read.code(c); !c.Bad && !read.empty() {
		w.slots = read
		w.Each(addTo(&w.Count, &w.Bytes))
	}
}

// noSlots is written for a wheel that has none. It is never changed.
var noSlots slots

func (w *slots) code(c *codec.Codec) {
	codeRuns(c, &w.near, 0)
	for level := range w.levels {
		c.Map(&w.levels[level], cmp.Compare, func(slot *int64, l **Lane) {
			c.Int64(slot)
			*l = w.slot(level, *slot)
			(*l).code(c)
		})
	}
}

// Code writes the stream, or reads it into the zero value.
func (t *Stream) Code(w *codec.Codec) {
	w.Int64(&t.Next)
	w.List(&t.segments, func(item **segment) {
		g := codec.Made(item)
		w.Int64(&g.first, &g.count)
		w.Int64(&g.bytes, &g.newest)
		w.Int64(&g.tailAt)
		w.List(&g.blocks, func(b *streamBlock) {
			w.Int64(&b.offset)
			w.Int64(&b.time)
			b.block.code(w)
		})
		if codeRuns(w, &g.tail, 0); w.Reading {
			t.Bytes += g.bytes
		}
	})
}

// addTo returns a visitor that adds up messages and their bytes.
func addTo(count, bytes *int64) func(*Run) {
	return func(r *Run) {
		*count += int64(r.Count)
		*bytes += r.Bytes()
	}
}
