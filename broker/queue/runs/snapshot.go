package runs

import (
	"cmp"

	"github.com/warrenmq/warren/broker/queue/codec"
)

// Snapshots store runs packed, as in memory. Counts and sums that follow from the runs are not written.

// Code writes or reads a place.
func (p *Place) Code(w *codec.Codec) {
	codec.Int64(w, &p.Index)
	codec.Int32(w, &p.Offset)
}

// Code writes or reads a run, as a block of one.
func (r *Run) Code(w *codec.Codec) {
	if !w.Reading {
		codeRuns(w, &[]Run{*r}, 0)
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
	if codec.Int32(w, &b.runs); b.runs > 0 {
		codec.Int64(w, &b.first, &b.last)
		codec.Bytes(w, &b.data)
	}
}

// Code writes the lanes, or reads them into new ones with as many priorities.
func (l *Lanes) Code(w *codec.Codec) {
	for i := range l.filled {
		codec.Int64(w, &l.filled[i])
	}
	for p := range l.List {
		if l.filled[p>>6]&(1<<(p&63)) != 0 {
			l.Lane(p).code(w)
		}
	}
}

func (l *Lane) code(w *codec.Codec) {
	codeRuns(w, &l.head, l.at)
	codec.List(w, &l.blocks, func(b *block) { b.code(w) })
	codeRuns(w, &l.tail, 0)
	if w.Reading && !w.Bad {
		l.Each(addTo(&l.Count, &l.Bytes))
	}
}

// Code writes the returned messages, or reads them into the zero value.
func (t *Returns) Code(w *codec.Codec) {
	var all []Run
	t.Each(func(r *Run) { all = append(all, *r) })
	if codeRuns(w, &all, 0); !w.Reading {
		return
	}
	for i := range all {
		t.putLast(all[i])
	}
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
		codec.Map(c, &w.levels[level], cmp.Compare, func(slot *int64, l **Lane) {
			codec.Int64(c, slot)
			*l = w.slot(level, *slot)
			(*l).code(c)
		})
	}
}

// Code writes the stream, or reads it into the zero value.
func (t *Stream) Code(w *codec.Codec) {
	codec.Int64(w, &t.Next)
	codec.List(w, &t.segments, func(item **segment) {
		g := codec.Made(item)
		codec.Int64(w, &g.first, &g.count)
		codec.Int64(w, &g.bytes, &g.newest)
		codec.Int64(w, &g.tailAt)
		codec.List(w, &g.blocks, func(b *streamBlock) {
			codec.Int64(w, &b.offset)
			codec.Int64(w, &b.time)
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
