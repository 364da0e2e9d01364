package runs

import "slices"

// gapBuffer is a list of runs of one priority: runs[at:], then rest backwards. The gap between them stays at the last insertion, since the
// next one is usually close to it.
type gapBuffer struct {
	runs     []Run
	at       int // runs[:at] is free
	rest     []Run
	priority uint8
}

// gap returns how many runs are before the gap.
func (b *gapBuffer) gap() int { return len(b.runs) - b.at }

func (b *gapBuffer) len() int { return b.gap() + len(b.rest) }

// run returns run i, or nil if there is none.
func (b *gapBuffer) run(i int) *Run {
	switch {
	case i < 0 || i >= b.len():
		return nil
	case i < b.gap():
		return &b.runs[b.at+i]
	}
	return &b.rest[b.len()-1-i]
}

// moveGap moves the gap to just before run i.
func (b *gapBuffer) moveGap(i int) {
	for b.gap() > i {
		last := len(b.runs) - 1
		b.runs, b.rest = b.runs[:last], append(b.rest, b.runs[last])
	}
	for b.gap() < i {
		b.push(b.pop())
	}
}

// insert inserts r at position i, and joins it with its neighbours where it can.
func (b *gapBuffer) insert(i int, r Run) {
	b.moveGap(i)
	if before := b.run(i - 1); before == nil || !before.join(&r) {
		b.push(r)
		i++
	}
	if after := b.run(i); after != nil && b.run(i-1).join(after) {
		b.pop()
	}
}

// push adds a run before the gap. It reuses the consumed front, instead of growing, once that is most of the slice.
func (b *gapBuffer) push(r Run) {
	if len(b.runs) == cap(b.runs) && b.at > b.gap() {
		b.runs, b.at = append(b.runs[:0], b.runs[b.at:]...), 0
	}
	b.runs = append(b.runs, r)
}

// pop removes the run after the gap.
func (b *gapBuffer) pop() Run {
	last := len(b.rest) - 1
	r := b.rest[last]
	if b.rest = b.rest[:last]; last == 0 {
		b.rest = emptied(b.rest)
	}
	return r
}

// dropFront removes the first run.
func (b *gapBuffer) dropFront() {
	if b.gap() > 0 {
		b.at++
	} else {
		b.pop()
	}
	if b.gap() == 0 {
		b.runs, b.at = emptied(b.runs), 0
	}
}

func (b *gapBuffer) each(visit func(*Run)) {
	for i := b.at; i < len(b.runs); i++ {
		visit(&b.runs[i])
	}
	for i := range slices.Backward(b.rest) {
		visit(&b.rest[i])
	}
}
