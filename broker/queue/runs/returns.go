package runs

import (
	"slices"
	"sort"
)

// Returns is the requeued messages, in redelivery order. Like a lane it is consumed at the front; unlike a lane it allows insertion anywhere.
// A queue uses either Append or Insert.
type Returns struct {
	parts []gapBuffer // consecutive runs of one priority; a part is empty only if it is the only one
	Count int64
	Bytes int64
}

// Front is the next run, nil if there is none.
func (t *Returns) Front() *Run {
	if t.Count == 0 {
		return nil
	}
	return t.parts[0].run(0)
}

// Take removes the first n messages, which all belong to the front run.
func (t *Returns) Take(n uint32) Run {
	r := t.Front()
	front := r.Take(n)
	t.Count -= int64(n)
	t.Bytes -= front.Bytes()
	if r.Count == 0 {
		t.dropFront()
	}
	return front
}

func (t *Returns) dropFront() {
	first := &t.parts[0]
	if first.dropFront(); first.len() > 0 || len(t.parts) == 1 {
		return
	}
	if *first, t.parts = (gapBuffer{}), t.parts[1:]; len(t.parts) == 1 {
		t.parts = slices.Clone(t.parts) // there may have been many
	}
}

// Append puts r at the end: quorum queues redeliver in the order of return.
func (t *Returns) Append(r Run) {
	part := t.lastPartFor(&r)
	part.insert(part.len(), r)
}

// Insert inserts r by descending priority, then in log order: classic queues redeliver in the original order.
func (t *Returns) Insert(r Run) {
	part := t.partFor(&r, sort.Search(len(t.parts), func(i int) bool { return t.parts[i].priority <= r.Priority }))
	part.insert(sort.Search(part.len(), func(i int) bool { return r.Before(part.run(i)) }), r)
}

// partFor counts r, and returns the part that is to take it: part i if that has its priority, or else a new one at that position.
func (t *Returns) partFor(r *Run, i int) *gapBuffer {
	if t.Count == 0 && len(t.parts) > 0 {
		i, t.parts[0].priority = 0, r.Priority
	} else if i == len(t.parts) || t.parts[i].priority != r.Priority {
		t.parts = slices.Insert(t.parts, i, gapBuffer{priority: r.Priority})
	}
	t.Count += int64(r.Count)
	t.Bytes += r.Bytes()
	return &t.parts[i]
}

// lastPartFor is partFor for a run that goes to the end.
func (t *Returns) lastPartFor(r *Run) *gapBuffer {
	i := len(t.parts)
	if i > 0 && t.parts[i-1].priority == r.Priority {
		i--
	}
	return t.partFor(r, i)
}

// Each visits every run in order.
func (t *Returns) Each(visit func(*Run)) {
	for i := range t.parts {
		t.parts[i].each(visit)
	}
}
