package session

import (
	"bytes"
	"fmt"
	"runtime"
	"runtime/debug"
	"testing"
	"weak"
)

// fill adds a body in frames of a usual size.
func (c *content) fill(frame []byte) {
	for uint64(len(c.body)) < c.size {
		c.add(frame[:min(uint64(len(frame)), c.size-uint64(len(c.body)))])
	}
}

// TestABodyOfSeveralFramesGetsItsMemoryOnce if it is of a usual size, and exactly what it needs.
func TestABodyOfSeveralFramesGetsItsMemoryOnce(t *testing.T) {
	frame := bytes.Repeat([]byte("x"), 131064)
	for _, c := range []struct {
		size   uint64
		allocs float64
	}{{200_000, 1}, {1 << 20, 1}, {bodyAtOnce, 1}, {bodyAtOnce + 1, 2}, {32 << 20, 4}} {
		var ct content
		allocs := testing.AllocsPerRun(10, func() {
			ct = content{size: c.size}
			ct.fill(frame)
		})
		if allocs > c.allocs || uint64(cap(ct.body)) != c.size || !bytes.Equal(ct.body[:len(frame)], frame) {
			t.Errorf("a body of %d: %v allocations, room for %d", c.size, allocs, cap(ct.body))
		}
	}
}

// TestTheMemoryOfABodyServesTheNext if that is as large, and is not held when none follows.
func TestTheMemoryOfABodyServesTheNext(t *testing.T) {
	const size = 16 << 20
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	frame := make([]byte, 131064)
	first, second := content{size: size}, content{size: size}
	first.fill(frame)
	recycleBody(first.body)
	second.add(frame)
	if &second.body[0] != &first.body[0] {
		t.Error("the second body has memory of its own")
	}
	gone := weak.Make(&first.body[0])
	recycleBody(second.body)
	runtime.GC()
	if gone.Value() != nil {
		t.Error("the spare memory is not collected")
	}
}

// TestAClaimCostsNothing: who announces a large body gets memory as it comes.
func TestAClaimCostsNothing(t *testing.T) {
	ct := content{size: bodyMax}
	for range 1000 {
		ct.add([]byte("x"))
		if cap(ct.body) > bodyAhead*len(ct.body) {
			t.Fatalf("%d octets have come, and there is room for %d", len(ct.body), cap(ct.body))
		}
	}
}

func BenchmarkBody(b *testing.B) {
	frame := make([]byte, 131064)
	for _, size := range []uint64{256 << 10, 1 << 20, 16 << 20} {
		b.Run(fmt.Sprint(size>>10, " KiB"), func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(size))
			for range b.N {
				ct := content{size: size}
				ct.fill(frame)
			}
		})
	}
}
