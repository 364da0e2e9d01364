package codec

import (
	"runtime"
	"slices"
	"testing"
	"weak"
)

type sample struct {
	small uint8
	large uint64
	name  string
	list  []uint32
}

func (s *sample) code(c *Codec) {
	c.Int8(&s.small)
	c.Int64(&s.large)
	c.String(&s.name)
	c.List(&s.list, func(n *uint32) { c.Int32(n) })
}

func inPieces(data []byte, size int) *Codec {
	c := Reader(nil)
	for piece := range slices.Chunk(data, size) {
		c.More = append(c.More, slices.Clone(piece))
	}
	return c
}

// TestFieldsAreReadAcrossPieces of any size, and input that is cut short is bad wherever it ends.
func TestFieldsAreReadAcrossPieces(t *testing.T) {
	want, w := sample{small: 7, large: 1<<63 + 5, name: "longer than a piece", list: []uint32{1, 1 << 31, 3}}, Writer(nil)
	want.code(w)
	for size := 1; size <= len(w.Data); size++ {
		var got sample
		r := inPieces(w.Data, size)
		got.code(r)
		if r.Bad || r.Left() > 0 || got.small != want.small || got.large != want.large || got.name != want.name || !slices.Equal(got.list, want.list) {
			t.Errorf("pieces of %d: %+v, bad: %v, %d bytes left", size, got, r.Bad, r.Left())
		}
		for end := range w.Data {
			r := inPieces(w.Data[:end], size)
			if new(sample).code(r); !r.Bad {
				t.Errorf("pieces of %d: %d of %d bytes suffice", size, end, len(w.Data))
			}
		}
	}
}

func TestAPieceIsFreedOnceItIsRead(t *testing.T) {
	const size = 1 << 10
	r := inPieces(make([]byte, 3*size), size)
	first := weak.Make(&r.More[0][0])
	r.Take(size + 1)
	if runtime.GC(); first.Value() != nil || r.Left() != 2*size-1 {
		t.Errorf("it is kept, or %d bytes are left", r.Left())
	}
}
