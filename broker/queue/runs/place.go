package runs

import "cmp"

// Place is where a message lies in the log of its group. It is the same for as long as the message is there, and no other message of the
// group ever has it.
type Place struct {
	Index  uint64
	Offset uint32
}

// Compare orders places as the log does.
func (p Place) Compare(o Place) int {
	return cmp.Or(cmp.Compare(p.Index, o.Index), cmp.Compare(p.Offset, o.Offset))
}

// After reports whether p lies behind another place in the log.
func (p Place) After(o Place) bool { return p.Compare(o) > 0 }

// Place is where the first message of a run lies.
func (r *Run) Place() Place { return Place{Index: r.Index, Offset: r.Offset} }

// Last is where the last message of a run lies.
func (r *Run) Last() Place { return Place{Index: r.Index, Offset: r.Offset + (r.Count-1)*r.Stride} }

// CountBefore tells how many messages of a run lie before a place.
func (r *Run) CountBefore(p Place) uint32 {
	switch {
	case r.Index < p.Index:
		return r.Count
	case r.Index > p.Index || r.Offset >= p.Offset:
		return 0
	}
	return min(r.Count, (p.Offset-r.Offset+r.Stride-1)/r.Stride)
}
