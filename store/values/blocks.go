package values

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"github.com/warrenmq/warren/store/scratch"
)

// A value has blocks of one size, except for a shorter last one: at most blocksMost, of at least blockLeast bytes.
const (
	blocksMost = 32
	blockLeast = 4 << 10
	sumSize    = 4
)

// BlockSums let a part of a value be checked without the rest. For each block but the first they hold the Checksum of all bytes before it,
// little endian. Any run of blocks thus has a known checksum at both ends.
type BlockSums []byte

// BlockSize returns the size of the blocks of a value that has this length.
func BlockSize(length uint32) int64 { return max((int64(length)+blocksMost-1)/blocksMost, blockLeast) }

// BlockSumsSize returns the bytes of the BlockSums of a value that has this length.
func BlockSumsSize(length uint32) int { return int((int64(length)-1)/BlockSize(length)) * sumSize }

// AppendBlockSums appends the BlockSums of a value to dst, and also returns its Checksum.
func AppendBlockSums(dst, value []byte) (_ []byte, sum uint32) {
	for size := int(BlockSize(uint32(len(value)))); len(value) > size; value = value[size:] {
		sum = crc32.Update(sum, castagnoli, value[:size])
		dst = binary.LittleEndian.AppendUint32(dst, sum)
	}
	return dst, crc32.Update(sum, castagnoli, value)
}

// before returns the checksum of the bytes before a block, which may be the one behind the last.
func (s BlockSums) before(block int64, of Ref) uint32 {
	switch {
	case block == 0:
		return 0
	case block*sumSize > int64(len(s)):
		return of.Sum
	}
	return binary.LittleEndian.Uint32(s[(block-1)*sumSize:])
}

// ReadPart returns the bytes from..to of a value, without to. It reads and checks only their blocks. The caller owns the result.
func (l *Log) ReadPart(ref Ref, sums BlockSums, from, to int64) ([]byte, error) {
	if from < 0 || from > to || to > int64(ref.Length) {
		return nil, l.unreadable(newFile(ref.File), "the value at offset %d has no bytes %d to %d", ref.Offset, from, to)
	}
	size := BlockSize(ref.Length)
	first, end := from/size, (to+size-1)/size
	skipped := first * size
	length := int(min(end*size, int64(ref.Length)) - skipped)
	blocks := scratch.Get(length)[:length]
	defer scratch.Put(blocks)
	if err := l.readChecked(ref, skipped, blocks, sums.before(first, ref), sums.before(end, ref)); err != nil {
		return nil, err
	}
	return bytes.Clone(blocks[from-skipped : to-skipped]), nil
}
