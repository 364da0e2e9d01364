package runs

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/queue/codec"
)

// drawnStream returns a stream, and its messages by offset. Segments have several blocks, and so have some entries and milliseconds.
func drawnStream(seed uint64) (s *Stream, list []Run) {
	s = &Stream{}
	random := rand.New(rand.NewPCG(seed, 1))
	for index := range uint64(12) {
		r := Run{Index: index + 1, Offset: RecordGap, Expires: 10 + int64(index/2*2)}
		for range []int{1, 5, laneTail, 5 * laneTail}[random.IntN(4)] {
			r.Count, r.Size, r.Deliveries = 1+random.Uint32N(2), 1+random.Uint32N(9), random.Uint32N(3)
			r.Stride = r.Size + 20
			s.Push(r, 50*laneTail)
			for r.Count > 0 {
				list = append(list, r.Take(1))
			}
		}
	}
	return s, list
}

// TestStreamAgainstAList finds messages by offset, place, time and entry: as appended, and after retention and a snapshot.
func TestStreamAgainstAList(t *testing.T) {
	for seed := range uint64(3) {
		s, list := drawnStream(seed)
		compareOffsets(t, s, list)
		compareEntries(t, s, list)
		dropped := uint64(0)
		count := func(r *Run) { dropped += uint64(r.Count) }
		if s.Trim(s.Bytes, -1, 0, count); dropped != 0 {
			t.Fatalf("seed %d: a stream that is just full drops %d messages", seed, dropped)
		}
		if s.Trim(s.Bytes-1, -1, 0, count); dropped == 0 || s.First() != dropped {
			t.Fatalf("seed %d: %d are dropped, and the first is %d", seed, dropped, s.First())
		}
		var snapshot codec.Codec
		var restored Stream
		s.Code(&snapshot)
		restored.Code(codec.Reader(snapshot.Data))
		compareOffsets(t, &restored, list)
		compareEntries(t, &restored, list[dropped:])
	}
}

func compareOffsets(t *testing.T, s *Stream, list []Run) {
	t.Helper()
	for _, n := range rand.New(rand.NewPCG(1, 1)).Perm(len(list)) {
		offset := uint64(n)
		r, ok := s.At(offset)
		if ok != (offset >= s.First()) || ok && r.Take(1) != list[n] {
			t.Fatalf("offset %d is not %+v (there: %v)", n, list[n], ok)
		}
		if got := s.OffsetOf(&list[n]); ok && got != offset {
			t.Fatalf("the message at offset %d is said to be at %d", n, got)
		}
	}
}

func compareEntries(t *testing.T, s *Stream, kept []Run) {
	t.Helper()
	firstWith := func(meant func(Run) bool) uint64 {
		if i := slices.IndexFunc(kept, meant); i >= 0 {
			return s.First() + uint64(i)
		}
		return s.Next
	}
	begin := func(index uint64) uint64 { return firstWith(func(r Run) bool { return r.Index >= index }) }
	last := kept[len(kept)-1]
	for time := range last.Expires + 2 {
		if got, want := s.Since(time), firstWith(func(r Run) bool { return r.Expires >= time }); got != want {
			t.Fatalf("time %d begins at %d, want %d", time, got, want)
		}
	}
	if got, want := s.LastEntry(), begin(last.Index); got != want {
		t.Fatalf("the last entry begins at %d, want %d", got, want)
	}
	for index := range last.Index + 1 {
		var live, shown uint64
		s.Within(index, index+1, func(r *Run) { live += uint64(r.Count) })
		s.Look(index, func(r *Run, offset uint64) bool {
			shown = offset
			return r.Index < index
		})
		if from, to := begin(index), begin(index+1); live != to-from || shown != from {
			t.Fatalf("entry %d has the offsets from %d to %d: %d are live, and %d is shown first", index, from, to, live, shown)
		}
	}
}

func TestASegmentEndsWithTheMessageThatFillsIt(t *testing.T) {
	var s Stream
	for i, want := range []int{1, 1, 1, 2} {
		if s.Push(Run{Index: uint64(i), Stride: 20, Count: 1, Size: 1}, 3); s.Segments() != want {
			t.Errorf("%d segments for %d bytes", s.Segments(), s.Bytes)
		}
	}
}
