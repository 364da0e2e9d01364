package runs

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"
)

// Wheel is a hierarchical timing wheel of delayed messages. Those due within about a second are kept sorted; the rest are packed in slots
// that widen with the distance. A million delayed messages thus cost a few bytes each, and a delay of years costs no more than one of
// seconds. The time is the run's Due.
type Wheel struct {
	*slots // nil until first used, which in most queues is never
	Count  int64
	Bytes  int64
}

// slots holds the runs of a Wheel.
type slots struct {
	near   []Run // due soonest, in order
	levels [len(wheelWidths)]map[int64]*Lane
	begins int64 // start time of the earliest slot; 0: there are none
}

// wheelWidths are the widths of the slots of each level, in milliseconds: second, minute, hour, day.
var wheelWidths = [...]int64{1000, 60_000, 3_600_000, 86_400_000}

// Add puts a run in.
func (w *Wheel) Add(r Run, now int64) {
	if w.slots == nil {
		w.slots = &slots{}
	}
	w.Count += int64(r.Count)
	w.Bytes += r.Bytes()
	if !w.place(r, now) {
		w.insert(r)
	}
}

// place puts a run on the finest level on which it falls within the current slot of the next coarser level, or on the coarsest level. It
// returns false for a run that is due within the current second, which belongs in near.
func (w *slots) place(r Run, now int64) bool {
	for i, width := range wheelWidths {
		slot := r.Due / width
		if slot <= now/width {
			return false
		}
		if i+1 < len(wheelWidths) && r.Due/wheelWidths[i+1] > now/wheelWidths[i+1] {
			continue
		}
		w.slot(i, slot).push(r)
		break
	}
	return true
}

func (w *slots) slot(level int, slot int64) *Lane {
	if w.levels[level] == nil {
		w.levels[level] = map[int64]*Lane{}
	}
	l := w.levels[level][slot]
	if l == nil {
		l = &Lane{}
		w.levels[level][slot] = l
		if begins := slot * wheelWidths[level]; w.begins == 0 || begins < w.begins {
			w.begins = begins
		}
	}
	return l
}

// empty reports whether there is neither a run nor a slot.
func (w *slots) empty() bool {
	return len(w.near) == 0 && !slices.ContainsFunc(w.levels[:], func(level map[int64]*Lane) bool { return len(level) > 0 })
}

// insert adds a run to near, after those with the same time.
func (w *slots) insert(r Run) {
	i := sort.Search(len(w.near), func(i int) bool { return w.near[i].Due > r.Due })
	w.near = slices.Insert(w.near, i, r)
}

// CatchUp calls Due for one past second after another, while the wheel holds many messages. After an outage millions may be due, which
// a single call would unpack all at once.
func (w *Wheel) CatchUp(now int64, visit func(Run)) {
	for w.Count > looseRuns {
		second := wheelWidths[0]
		end := w.Next()/second*second + second - 1
		if end >= now {
			return
		}
		w.Due(end, visit)
	}
}

// Due removes and visits the runs that are due, earliest first. visit must not change the wheel.
func (w *Wheel) Due(now int64, visit func(Run)) {
	if w.slots == nil {
		return
	}
	w.turn(now)
	n := 0
	for n < len(w.near) && w.near[n].Due <= now {
		w.Count -= int64(w.near[n].Count)
		w.Bytes -= w.near[n].Bytes()
		n++
	}
	if n == 0 {
		return
	}
	ready := w.near[:n]
	if n < len(w.near) {
		w.near = w.near[n:]
	} else {
		w.near = emptied(w.near)
	}
	for i := range ready {
		visit(ready[i])
	}
}

// turn cascades the slots that have started into finer ones, widest level first.
func (w *slots) turn(now int64) {
	if w.begins == 0 || w.begins > now {
		return
	}
	w.begins = 0
	for i := len(wheelWidths) - 1; i >= 0; i-- {
		for _, slot := range sortedSlots(w.levels[i]) {
			if begins := slot * wheelWidths[i]; begins > now {
				if w.begins == 0 || begins < w.begins {
					w.begins = begins
				}
				break
			}
			l := w.levels[i][slot]
			delete(w.levels[i], slot)
			l.Each(func(r *Run) {
				if !w.place(*r, now) {
					w.near = append(w.near, *r)
				}
			})
		}
	}
	slices.SortStableFunc(w.near, func(a, b Run) int { return cmp.Compare(a.Due, b.Due) }) // once: millions may be due
}

func sortedSlots(level map[int64]*Lane) []int64 { return slices.Sorted(maps.Keys(level)) }

// Next returns when Due should be called next, 0 if the wheel is empty.
func (w *Wheel) Next() int64 {
	if w.slots == nil {
		return 0
	}
	if len(w.near) > 0 {
		return w.near[0].Due
	}
	return w.begins
}

// Each visits every run.
func (w *Wheel) Each(visit func(*Run)) { w.Within(0, math.MaxUint64, visit) }

// Within visits the runs in the entries from <= index < to. It does not decode the blocks of other entries.
func (w *Wheel) Within(from, to uint64, visit func(*Run)) {
	if w.slots == nil {
		return
	}
	visitWithin(w.near, from, to, visit)
	for _, level := range w.levels {
		for _, slot := range sortedSlots(level) {
			level[slot].within(from, to, visit)
		}
	}
}
