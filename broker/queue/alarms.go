package queue

import (
	"container/heap"
	"slices"
)

// alarms is a heap of the queues that have a pending wake-up, earliest first. Each queue appears at most once: queue.armed is its time,
// queue.place its index.
type alarms struct{ items []*queue }

// first is the queue that is due next, nil if none is.
func (h *alarms) first() *queue {
	if len(h.items) == 0 {
		return nil
	}
	return h.items[0]
}

// set adds a queue, or moves it to an earlier time.
func (h *alarms) set(q *queue, at int64) {
	isIn := q.armed != 0
	if q.armed = at; isIn {
		heap.Fix(h, int(q.place))
	} else {
		heap.Push(h, q)
	}
}

// remove removes a queue if it is in the heap.
func (h *alarms) remove(q *queue) {
	if q.armed != 0 {
		heap.Remove(h, int(q.place))
		q.armed, q.place = 0, 0
	}
}

func (h *alarms) Len() int { return len(h.items) }

func (h *alarms) Less(i, j int) bool {
	a, b := h.items[i], h.items[j]
	return a.armed < b.armed || a.armed == b.armed && a.id < b.id
}

func (h *alarms) Swap(i, j int) {
	h.items[i], h.items[j] = h.items[j], h.items[i]
	h.items[i].place, h.items[j].place = int32(i), int32(j)
}

func (h *alarms) Push(q any) {
	q.(*queue).place = int32(len(h.items))
	h.items = append(h.items, q.(*queue))
}

func (h *alarms) Pop() any {
	h.items = slices.Delete(h.items, len(h.items)-1, len(h.items))
	return nil // remove has the queue already
}
