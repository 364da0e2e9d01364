package entries

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// TestAPartIsThatOfTheWholeEntry, whether that is intact or packed, with a short table or a long one.
func TestAPartIsThatOfTheWholeEntry(t *testing.T) {
	const size = 256 << 10
	for _, stride := range []uint32{0, 200, 3000, 50_000} {
		s, _ := open(t)
		data, random := make([]byte, size), rand.New(rand.NewPCG(1, uint64(stride)))
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		s.write(func(b *store.Batch) { s.AppendTo(b, &Entry{Index: 1, Term: 1, Data: data}) })
		if stride > 0 {
			var live []oplog.Span
			for at := stride / 4; at+stride < size; at += stride {
				live = append(live, oplog.Span{Index: 1, Offset: at, Length: stride * 3 / 5})
			}
			s.write(func(b *store.Batch) { must(t, second(s.PackTo(b, 1, 1, live))) })
		}
		all, err := s.Bytes(1)
		must(t, err)
		for range 200 {
			span := oplog.Span{Index: 1, Offset: random.Uint32N(size), Length: 100 + random.Uint32N(10_000)}
			part, whole, err := new(Cursor).Read(s, span)
			if whole || err != nil {
				t.Fatalf("stride %d, %+v: whole: %v, %v", stride, span, whole, err)
			}
			for _, at := range []uint32{span.Offset, span.Offset + span.Length/2, span.Offset + span.Length - 50} {
				want, gone := all.Read(at, 50)
				if got, err := part.Read(at, 50); !bytes.Equal(got, want) || !errors.Is(err, gone) {
					t.Fatalf("stride %d, %+v, at %d: %x, %v, not %x, %v", stride, span, at, got, err, want, gone)
				}
			}
		}
	}
}

// TestADamagedTableOfStretchesIsDamage: taken for bytes that are gone, it would cost a message that other members have.
func TestADamagedTableOfStretchesIsDamage(t *testing.T) {
	const size = 512 << 10
	fs := vfs.NewMem()
	db, err := store.Open("data", store.Options{FS: fs})
	must(t, err)
	s := New(db, 1)
	s.fill(1, 1, 1, size)
	s.write(func(b *store.Batch) { must(t, second(s.PackTo(b, 1, 1, []oplog.Span{{Index: 1, Length: size / 2}}))) })
	must(t, second(s.Bytes(1))) // waits until it is written
	f, err := fs.OpenReadWrite("data/000001.values", vfs.WriteCategoryUnspecified)
	must(t, err)
	must(t, errors.Join(second(f.WriteAt([]byte{0}, size)), f.Close()))
	if _, _, err := new(Cursor).Read(s, oplog.Span{Index: 1, Offset: size / 4, Length: 100}); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
	must(t, db.Close())
}

// FuzzFindPacked compares it with an excerpt of the whole entry. shape has the gap before each stretch, and its length.
func FuzzFindPacked(f *testing.F) {
	f.Add([]byte{3, 10, 0, 0, 200, 7}, uint16(5), uint16(213))
	f.Fuzz(func(t *testing.T, shape []byte, offset, length uint16) {
		le := binary.LittleEndian
		table, size := le.AppendUint32(nil, uint32(len(shape)/2)), 0
		for at := uint32(0); len(shape) >= 2; shape = shape[2:] {
			table = le.AppendUint32(le.AppendUint32(table, at+uint32(shape[0])), uint32(shape[1]))
			at, size = at+uint32(shape[0])+uint32(shape[1]), size+int(shape[1])
		}
		data := append(bytes.Clone(table), make([]byte, size)...)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data[len(table):])
		all, _ := parsePacked(data)
		want := all.Excerpt(uint32(offset), uint32(length))
		stretches, from, to := findPacked(table, oplog.Span{Offset: uint32(offset), Length: uint32(length)})
		got := oplog.Packed(data[from:to], stretches)
		for at := range uint32(length) + 1 {
			a, _ := got.Read(uint32(offset)+at, 1)
			if b, _ := want.Read(uint32(offset)+at, 1); !bytes.Equal(a, b) {
				t.Fatalf("byte %d of the span is %x, not %x", at, a, b)
			}
		}
	})
}
