package matching

import (
	"encoding/binary"
	"math/rand/v2"
	"strconv"

	"github.com/warrenmq/warren/protocol"
)

// random selects one binding at random for each message.
type random struct {
	all list
	// local: only queues of this node count
	local bool
}

// With implements Index.
func (x *random) With(b *Binding) Index { return &random{x.all.with(b), x.local} }

// Without implements Index.
func (x *random) Without(b *Binding) Index { return &random{x.all.without(b), x.local} }

// ByKey implements Index.
func (x *random) ByKey() bool { return false }

// Match implements Index.
func (x *random) Match(m *Message, visit func(*Target)) {
	if x.all.count == 0 {
		return
	}
	if m.Undecided {
		x.all.each(func(t *Target) {
			if !x.local || !t.Exchange { // an exchange is local to no node
				visit(t)
			}
		})
		return
	}
	if m.Seed != 0 {
		if t := x.draw(m.Seed); t != nil {
			visit(t)
		}
		return
	}
	if t := x.pick(); t != nil {
		visit(t)
	}
}

// pickTries is how often pick tries its luck before it looks at all bindings.
const pickTries = 32

// pick returns a target that counts, each with the same chance, or nil.
func (x *random) pick() (picked *Target) {
	for range min(pickTries, x.all.count) {
		if t := x.all.at(rand.IntN(x.all.count)).Target; t.Local || !x.local {
			return t
		}
	}
	seen := 0
	x.all.each(func(t *Target) {
		if !t.Local {
			return
		}
		if seen++; rand.IntN(seen) == 0 {
			picked = t
		}
	})
	return picked
}

// draw returns the target that a seed selects, or nil. The binding with the highest lot wins, so their order, which differs from node to
// node, does not matter.
func (x *random) draw(seed uint64) (winner *Target) {
	var highest uint64
	for _, chunk := range x.all.chunks {
		for _, b := range chunk {
			if x.local && !b.Target.Local {
				continue
			}
			var spare [128]byte
			text := binary.BigEndian.AppendUint64(spare[:0], seed)
			text = append(strconv.AppendBool(append(text, b.Target.Name...), b.Target.Exchange), b.Key...)
			if lot := hash64(append(text, b.Arguments...)); lot >= highest {
				highest, winner = lot, b.Target
			}
		}
	}
	return winner
}

func bindLocal(b *Binding) *protocol.Error {
	if b.Key != "" {
		return protocol.PreconditionFailed("Non empty binding '%s' key not permitted", b.Key)
	}
	return nil
}

// at returns the binding at a position.
func (l list) at(i int) *Binding {
	for _, chunk := range l.chunks {
		if i < len(chunk) {
			return chunk[i]
		}
		i -= len(chunk)
	}
	return nil
}
