package queue

import (
	"cmp"

	"github.com/warrenmq/warren/broker/queue/codec"
)

// How runs lie in snapshots: packed, as in memory. Counts and sums that follow from the runs are not written.

// code writes or reads a place.
func (p *Place) code(w *codec.Codec) {
	codec.Int64(w, &p.Index)
	codec.Int32(w, &p.Offset)
}

// code writes or reads a run, as a block of one.
func (r *run) code(w *codec.Codec) {
	if !w.Reading {
		codeRuns(w, &[]run{*r}, 0)
		return
	}
	var list []run
	codeRuns(w, &list, 0)
	if w.Require(len(list) == 1); !w.Bad {
		*r = list[0]
	}
}

// codeRuns codes a list as one block, without the runs at its front that were consumed.
func codeRuns(w *codec.Codec, list *[]run, consumed int) {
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

// code writes the lanes, or reads them into new ones with as many priorities.
func (l *lanes) code(w *codec.Codec) {
	for i := range l.filled {
		codec.Int64(w, &l.filled[i])
	}
	for p := range l.list {
		if l.filled[p>>6]&(1<<(p&63)) != 0 {
			l.lane(p).code(w)
		}
	}
}

func (l *lane) code(w *codec.Codec) {
	codeRuns(w, &l.head, l.at)
	codec.List(w, &l.blocks, func(b *block) { b.code(w) })
	codeRuns(w, &l.tail, 0)
	if w.Reading && !w.Bad {
		l.each(addTo(&l.count, &l.bytes))
	}
}

// code writes what came back, or reads it into the zero value.
func (t *returns) code(w *codec.Codec) {
	if codeRuns(w, &t.runs, t.at); w.Reading {
		t.each(addTo(&t.count, &t.bytes))
	}
}

// code writes the wheel, or reads it into the zero value.
func (w *wheel) code(c *codec.Codec) {
	codeRuns(c, &w.near, 0)
	for level := range w.levels {
		codec.Map(c, &w.levels[level], cmp.Compare, func(slot *int64, l **lane) {
			codec.Int64(c, slot)
			*l = w.slot(level, *slot)
			(*l).code(c)
		})
	}
	if c.Reading && !c.Bad {
		w.each(addTo(&w.count, &w.bytes))
	}
}

// code writes the stream, or reads it into the zero value.
func (t *stream) code(w *codec.Codec) {
	codec.Int64(w, &t.next)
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
			t.bytes += g.bytes
		}
	})
}

// addTo gives a visitor that adds up messages and their bytes.
func addTo(count, bytes *int64) func(*run) {
	return func(r *run) {
		*count += int64(r.count)
		*bytes += r.bytes()
	}
}
