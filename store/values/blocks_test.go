package values

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestAnyPartOfAValueCanBeRead, also from a packed file.
func TestAnyPartOfAValueCanBeRead(t *testing.T) {
	l, random := open(t, vfs.NewMem()), rand.New(rand.NewPCG(1, 2))
	for _, size := range []int64{1, 4096, 4097, 8192, 128 << 10, 128<<10 + 1, 300_001} {
		stored{}.add(l, 1)
		value := valueOf(1, int(size))
		sums, sum := AppendBlockSums(nil, value)
		if sum != Checksum(value) || len(sums) != BlockSumsSize(uint32(size)) || len(sums) > 124 {
			t.Fatalf("%d bytes have the checksum %x, and %d bytes of sums", size, sum, len(sums))
		}
		ref, block := l.Append(value, sum), BlockSize(uint32(size))
		nearAnEdge := func() int64 { return min(max(random.Int64N(size/block+2)*block+random.Int64N(3)-1, 0), size) }
		for i := range 400 {
			if i == 200 {
				l.Seal()
				must(t, errors.Join(l.Sync(), l.Pack(ref.File, []Ref{ref})))
			}
			a, b := nearAnEdge(), nearAnEdge()
			if got, err := l.ReadPart(ref, sums, min(a, b), max(a, b)); err != nil || !bytes.Equal(got, value[min(a, b):max(a, b)]) {
				t.Fatalf("between %d and %d of %d: %v", a, b, size, err)
			}
		}
		if _, err := l.ReadPart(ref, sums, 0, size+1); !errors.Is(err, ErrUnreadable) {
			t.Errorf("beyond %d bytes: %v", size, err)
		}
	}
	must(t, l.Close())
}

func TestAWrongBitSpoilsOnlyItsBlock(t *testing.T) {
	const size, block = 5*4096 + 10, 4096
	l := open(t, vfs.NewMem())
	for _, wrong := range []int64{0, block - 1, block, 3*block + 7, size - 1} {
		value := valueOf(1, size)
		sums, sum := AppendBlockSums(nil, value)
		value[wrong] ^= 1
		ref := l.Append(value, sum)
		for at := int64(5); at < size; at += block {
			if _, err := l.ReadPart(ref, sums, at, at+1); errors.Is(err, ErrUnreadable) != (at/block == wrong/block) {
				t.Errorf("byte %d is wrong, and byte %d gives %v", wrong, at, err)
			}
		}
	}
	must(t, l.Close())
}
