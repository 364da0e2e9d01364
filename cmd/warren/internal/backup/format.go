// Package backup owns backups of running brokers: how they are taken, the file, and how a data directory is restored from it.
//
//  1. Gather has all nodes take a snapshot of their stores at one moment (Source). It writes the metadata to a file, and each group from
//     the node with the newest log.
//  2. Verify reads a file, and reports what is damaged.
//  3. Restore makes the data directory of a single broker.
//
// docs/design/016-backups.md gives the reasons.
//
// A file is a sequence of blocks. All integers are little endian:
//
//	0  kind    1 byte
//	1  group   8 bytes, 0 if it belongs to none
//	9  length  4 bytes, of the data
//	13 sum     4 bytes, CRC-32C of the data
//	17 sum     4 bytes, CRC-32C of the preceding 17 bytes
//	21 data
//
// The first block is a Head, as JSON; the last holds the number of blocks before it, 8 bytes. Those in between hold pairs of keys and
// values: each is the length of the key and that of the value, 4 bytes each, then both. They are the keys and values of a data directory
// (store/keys).
package backup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/warrenmq/warren/store/format"
)

// Kinds of blocks.
const (
	kindHead    = 'W'
	kindMeta    = 'm'
	kindGroup   = 'g'
	kindMissing = 'x' // a sentence: what could not be read when the backup was taken
	kindEnd     = 'z'
)

const blockHead = 21

// Head describes a backup.
type Head struct {
	Version int            `json:"warren_backup"` // of the file's layout
	Made    time.Time      `json:"made"`
	Format  format.Version `json:"format"` // of what is stored
	Mark    uint64         `json:"mark"`   // above the numbers of all sessions
	Groups  []uint64       `json:"groups"`
	Nodes   []string       `json:"nodes"`
}

const version = 1

// ErrCutOff is returned for a file that ends too soon.
var ErrCutOff = errors.New("the backup is incomplete: it ends too soon")

// ErrDamaged is returned, wrapped, for corrupt data.
var ErrDamaged = errors.New("damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// block is a decoded block.
type block struct {
	kind  byte
	group uint64
	data  []byte
}

func appendBlock(dst []byte, b *block) []byte {
	at := len(dst)
	dst = append(dst, b.kind)
	dst = binary.LittleEndian.AppendUint64(dst, b.group)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(b.data)))
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(b.data, castagnoli))
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[at:], castagnoli))
	return append(dst, b.data...)
}

func appendPair(dst, key, value []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(key)))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(value)))
	return append(append(dst, key...), value...)
}

// pairs visits the pairs of a block; they are borrowed.
func (b *block) pairs(visit func(key, value []byte) error) error {
	for rest := b.data; len(rest) > 0; {
		if len(rest) < 8 {
			return ErrDamaged
		}
		k, v := uint64(binary.LittleEndian.Uint32(rest)), uint64(binary.LittleEndian.Uint32(rest[4:]))
		if rest = rest[8:]; k+v > uint64(len(rest)) {
			return ErrDamaged
		}
		if err := visit(rest[:k:k], rest[k:k+v:k+v]); err != nil {
			return err
		}
		rest = rest[k+v:]
	}
	return nil
}

// reader reads blocks one after another.
type reader struct {
	r      io.Reader
	at     int64 // offset in the file
	blocks uint64
	group  uint64 // of the last intact block
	place  int    // how often group has changed
	ended  bool
	data   []byte
}

// next returns a block, which is borrowed until the next call. The error is io.EOF after the last one. After a *damagedBlock, the next block can be read.
func (r *reader) next() (b block, err error) {
	var head [blockHead]byte
	from := r.at
	n, err := io.ReadFull(r.r, head[:])
	r.at += int64(n)
	switch {
	case r.ended && n == 0:
		return b, io.EOF
	case r.ended:
		return b, fmt.Errorf("%w: there is more behind the end, from byte %d on", ErrDamaged, from)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return b, ErrCutOff
	case err != nil:
		return b, err
	case binary.LittleEndian.Uint32(head[17:]) != crc32.Checksum(head[:17], castagnoli):
		if from == 0 {
			return b, errors.New("this is no backup")
		}
		return b, fmt.Errorf("%w: from byte %d on nothing can be read", ErrDamaged, from)
	}
	b = block{kind: head[0], group: binary.LittleEndian.Uint64(head[1:])}
	if err := r.read(int(binary.LittleEndian.Uint32(head[9:]))); err != nil {
		return b, err
	}
	r.blocks++
	if b.data = r.data; binary.LittleEndian.Uint32(head[13:]) != crc32.Checksum(b.data, castagnoli) {
		return b, &damagedBlock{from, b.kind, b.group}
	}
	if b.group != r.group {
		r.group, r.place = b.group, r.place+1
	}
	if b.kind == kindEnd {
		r.ended = true
		if len(b.data) != 8 || binary.LittleEndian.Uint64(b.data) != r.blocks-1 {
			return b, fmt.Errorf("%w: blocks are missing", ErrDamaged)
		}
	}
	return b, nil
}

// readStep is how much memory is allocated for a block at a time: its length may be wrong.
const readStep = 16 << 20

func (r *reader) read(length int) error {
	r.data = r.data[:0]
	for length > 0 {
		n := min(length, readStep)
		from := len(r.data)
		if need := from + n; need > cap(r.data) {
			r.data = append(make([]byte, 0, max(need, min(2*from, from+length))), r.data...)
		}
		r.data = r.data[:from+n]
		got, err := io.ReadFull(r.r, r.data[from:])
		r.at += int64(got)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return ErrCutOff
		}
		if err != nil {
			return err
		}
		length -= n
	}
	return nil
}

// damagedBlock is a block whose data are damaged. The blocks after it can be read.
type damagedBlock struct {
	at    int64
	kind  byte
	group uint64
}

// Error implements error.
func (s *damagedBlock) Error() string {
	switch s.kind {
	case kindGroup:
		return fmt.Sprintf("%v: group %d, from byte %d on", ErrDamaged, s.group, s.at)
	case kindMeta:
		return fmt.Sprintf("%v: the metadata (users, queues, bindings), from byte %d on", ErrDamaged, s.at)
	}
	return fmt.Sprintf("%v: from byte %d on", ErrDamaged, s.at)
}

// Unwrap lets errors.Is find ErrDamaged.
func (s *damagedBlock) Unwrap() error { return ErrDamaged }
