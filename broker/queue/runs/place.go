package runs

import "cmp"

// Place is the position of a message in the log of its group. It does not change while the message exists, and is never reused within the group.
type Place struct {
	Index  uint64
	Offset uint32
}

// Compare orders places as the log does.
func (p Place) Compare(o Place) int {
	return cmp.Or(cmp.Compare(p.Index, o.Index), cmp.Compare(p.Offset, o.Offset))
}

// After reports whether p is later in the log than o.
func (p Place) After(o Place) bool { return p.Compare(o) > 0 }

// Place returns the place of the run's first message.
func (r *Run) Place() Place { return Place{Index: r.Index, Offset: r.Offset} }

// Last returns the place of the run's last message.
func (r *Run) Last() Place { return Place{Index: r.Index, Offset: r.Offset + (r.Count-1)*r.Stride} }

// CountBefore returns how many of the run's messages are before a place.
func (r *Run) CountBefore(p Place) uint32 {
	switch {
	case r.Index < p.Index:
		return r.Count
	case r.Index > p.Index || r.Offset >= p.Offset:
		return 0
	}
	return min(r.Count, (p.Offset-r.Offset+r.Stride-1)/r.Stride)
}
