package runs

import (
	"slices"
	"sort"
)

// Part is messages to be removed from any position in a queue. They are adjacent in the log, as returned by queue.Set.Look.
type Part struct {
	Place
	Stride, Count uint32
	To            uint32 // which of the targets they go to
}

// Extract removes the messages of parts and passes them to take with their Part.To. parts must be in log order and not empty.
func (l *Lanes) Extract(parts []Part, take func(Run, uint32)) {
	for p := l.Top(); p >= 0; p = l.Below(p) {
		if l.List[p].extract(parts, take); l.List[p].Count == 0 {
			l.filled[p>>6] &^= 1 << (p & 63)
		}
	}
}

// extract takes messages out of a lane.
func (l *Lane) extract(parts []Part, take func(Run, uint32)) {
	first, last := parts[0].Index, parts[len(parts)-1].Index
	taken := func(r Run, to uint32) {
		l.Count -= int64(r.Count)
		l.Bytes -= r.Bytes()
		take(r, to)
	}
	l.head, l.at = without(l.head[l.at:], parts, taken), 0
	blocks := l.blocks[:0]
	for _, b := range l.blocks {
		if b.touches(first, last+1) {
			rest := without(unpack(b, nil), parts, taken)
			if len(rest) == 0 {
				continue
			}
			b = pack(rest)
		}
		blocks = append(blocks, b)
	}
	clear(l.blocks[len(blocks):])
	if l.blocks = blocks; len(blocks) == 0 {
		l.blocks = nil
	}
	if l.tail = without(l.tail, parts, taken); l.Count == 0 {
		l.head, l.tail = emptied(l.head), emptied(l.tail)
	}
}

// Extract removes the messages of parts from the returned messages.
func (t *Returns) Extract(parts []Part, take func(Run, uint32)) {
	for _, page := range t.pages {
		packed := page.packed.runs > 0
		if packed && !page.packed.touches(parts[0].Index, parts[len(parts)-1].Index+1) {
			continue
		}
		page.runs = without(page.unpacked(), parts, func(r Run, to uint32) {
			t.Count -= int64(r.Count)
			t.Bytes -= r.Bytes()
			take(r, to)
		})
		if packed && len(page.runs) > 0 {
			page.pack()
		}
	}
	t.pages = slices.Clone(slices.DeleteFunc(t.pages, func(page *returnsPage) bool { return len(page.runs) == 0 }))
}

// Insert inserts r into the lane in log order.
func (l *Lane) Insert(r Run) {
	head, in := inserted(l.head[l.at:], r)
	if in {
		l.head, l.at = head, 0
	}
	for i := 0; i < len(l.blocks) && !in; i++ {
		if l.blocks[i].last >= r.Index {
			var runs []Run
			if runs, in = inserted(unpack(l.blocks[i], nil), r); in {
				l.blocks[i] = pack(runs)
			}
		}
	}
	if !in {
		l.tail, in = inserted(l.tail, r)
	}
	if !in { // it is later than all the others
		l.push(r)
		return
	}
	l.Count += int64(r.Count)
	l.Bytes += r.Bytes()
}

// inserted inserts r before the first run that is later in the log; in is false if there is none.
func inserted(runs []Run, r Run) (all []Run, in bool) {
	i := sort.Search(len(runs), func(i int) bool { return r.Before(&runs[i]) })
	if i == len(runs) {
		return runs, false
	}
	return slices.Insert(runs, i, r), true
}

// without returns runs without the messages of parts, which it passes to take. If no run is in their range of entries, it returns the same slice.
func without(runs []Run, parts []Part, take func(Run, uint32)) []Run {
	first, last := parts[0].Index, parts[len(parts)-1].Index
	inside := func(r Run) bool { return r.Index >= first && r.Index <= last }
	if !slices.ContainsFunc(runs, inside) {
		return runs
	}
	rest := make([]Run, 0, len(runs))
	for _, r := range runs {
		if !inside(r) {
			rest = append(rest, r)
			continue
		}
		cut(r, parts, take, func(kept Run) { rest = append(rest, kept) })
	}
	return rest
}

// cut splits a run into the messages that parts select and the rest.
func cut(r Run, parts []Part, take func(Run, uint32), keep func(Run)) {
	behind := func(i int) bool {
		p := &parts[i]
		return p.Index > r.Index || p.Index == r.Index && p.Offset+p.Stride*p.Count > r.Offset
	}
	for i := sort.Search(len(parts), behind); i < len(parts) && parts[i].Index == r.Index && r.Count > 0; i++ {
		p := &parts[i]
		if before := r.CountBefore(p.Place); before > 0 {
			keep(r.Take(before))
		}
		if end := p.Offset + p.Stride*p.Count; r.Count > 0 && end > r.Offset {
			if n := min(r.Count, (end-r.Offset)/r.Stride); n > 0 {
				take(r.Take(n), p.To)
			}
		}
	}
	if r.Count > 0 {
		keep(r)
	}
}
