package runs

import (
	"slices"
	"sort"
)

// Wheel is messages that wait for their time, however far away: what is due within a second or so stands ready in order,
// the rest lies packed in slots that grow wider with the distance. So a million waiting messages cost some bytes each, and
// years of delay cost nothing more than seconds. The time stands in a run's Due.
type Wheel struct {
	*slots // nil until something has waited: in most queues nothing ever does
	Count  int64
	Bytes  int64
}

// slots are where the runs of a Wheel lie.
type slots struct {
	near   []Run // due soonest, in order
	levels [len(wheelWidths)]map[int64]*Lane
	begins int64 // when the first of the slots begins; 0: there are none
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
	w.place(r, now)
}

// place finds the finest level on which the run's slot is not the one of the present, or lies ahead by less than one slot
// of the next level.
func (w *slots) place(r Run, now int64) {
	for i, width := range wheelWidths {
		slot := r.Due / width
		if slot <= now/width {
			w.insert(r)
			return
		}
		if i+1 < len(wheelWidths) && r.Due/wheelWidths[i+1] > now/wheelWidths[i+1] {
			continue
		}
		w.slot(i, slot).push(r)
		return
	}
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

// insert puts a run among those that are due soonest, behind those of the same time.
func (w *slots) insert(r Run) {
	i := sort.Search(len(w.near), func(i int) bool { return w.near[i].Due > r.Due })
	w.near = slices.Insert(w.near, i, r)
}

// Due takes out what is due, soonest first.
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
	ready := slices.Clone(w.near[:n])
	w.near = slices.Delete(w.near, 0, n)
	for i := range ready {
		visit(ready[i])
	}
}

// turn moves what has come nearer to finer slots, from the widest down.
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
			l.Each(func(r *Run) { w.place(*r, now) })
		}
	}
}

func sortedSlots(level map[int64]*Lane) []int64 {
	list := make([]int64, 0, len(level))
	for slot := range level {
		list = append(list, slot)
	}
	slices.Sort(list)
	return list
}

// Next is when the wheel wants to be looked at, 0 if nothing waits.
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
func (w *Wheel) Each(visit func(*Run)) {
	if w.slots == nil {
		return
	}
	for i := range w.near {
		visit(&w.near[i])
	}
	for _, level := range w.levels {
		for _, slot := range sortedSlots(level) {
			level[slot].Each(visit)
		}
	}
}
