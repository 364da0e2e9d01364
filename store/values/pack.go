package values

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A packed file has the values that were kept, in their order. Then follow, little endian: the Offset and Length of each, 4 bytes each; their
// count, 4 bytes; and the CRC-32C of this table, 4 bytes.
const (
	rowSize    = 8
	footerSize = 8
)

// stretch is a value of a packed file.
type stretch struct {
	offset uint32 // as its Ref says
	at     int64  // where it is now
}

// position returns where a value is in the file; kept is false if it was left out.
func (in *input) position(ref Ref) (at int64, kept bool) {
	if in.of.packings == 0 {
		return int64(ref.Offset), true
	}
	i, kept := slices.BinarySearchFunc(in.table, ref.Offset, func(s stretch, offset uint32) int { return cmp.Compare(s.offset, offset) })
	if !kept {
		return 0, false
	}
	return in.table[i].at, true
}

// readTable reads the table of a packed file.
func (l *Log) readTable(in *input) error {
	info, err := in.Stat()
	if err != nil {
		return err
	}
	size, footer := info.Size(), make([]byte, footerSize)
	if err := l.readAt(in, footer, max(size-footerSize, 0)); err != nil {
		return err
	}
	length := int64(binary.LittleEndian.Uint32(footer))*rowSize + footerSize
	table := make([]byte, min(length, size))
	if err := l.readAt(in, table, size-int64(len(table))); err != nil {
		return err
	}
	if length > size || Checksum(table[:length-4]) != binary.LittleEndian.Uint32(footer[4:]) {
		return l.unreadable(in.of, "the table at its end is not what was written")
	}
	at := int64(0)
	for row := range slices.Chunk(table[:length-footerSize], rowSize) {
		in.table = append(in.table, stretch{offset: binary.LittleEndian.Uint32(row), at: at})
		at += int64(binary.LittleEndian.Uint32(row[4:]))
	}
	return nil
}

// Pack replaces a sealed and synced file by one that has only the values live, which it sorts. A value whose bytes are wrong is copied as it
// is, and stays unreadable. After an error the file is unchanged. Purge frees the old one.
func (l *Log) Pack(number uint64, live []Ref) error {
	slices.SortFunc(live, func(a, b Ref) int { return cmp.Compare(a.Offset, b.Offset) })
	return l.withInput(number, func(in *input) error {
		packed := &file{number: number, packings: in.of.packings + 1, size: footerSize}
		for _, ref := range live {
			packed.size += int64(ref.Length) + rowSize
		}
		packed.name, packed.packedSize = fmt.Sprintf("%06d-%d-%d%s", number, packed.packings, packed.size, Ending), packed.size
		path := l.path(packed)
		out, err := l.FS.Create(path+unfinished, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		if err := errors.Join(l.writePacked(out, in, live), out.Close()); err != nil {
			l.unlink(path + unfinished)
			return err
		}
		if err := errors.Join(l.FS.Rename(path+unfinished, path), l.syncDir()); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.files[number], l.retired = packed, append(l.retired, in.of)
		return nil
	})
}

// writePacked writes and syncs a packed file.
func (l *Log) writePacked(out vfs.File, in *input, live []Ref) error {
	var value, table []byte
	for _, ref := range live {
		value = slices.Grow(value[:0], int(ref.Length))[:ref.Length]
		if _, err := l.readValue(in, ref, 0, value); err != nil {
			return err
		}
		if _, err := out.Write(value); err != nil {
			return err
		}
		table = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(table, ref.Offset), ref.Length)
	}
	table = binary.LittleEndian.AppendUint32(table, uint32(len(live)))
	table = binary.LittleEndian.AppendUint32(table, Checksum(table))
	if _, err := out.Write(table); err != nil {
		return err
	}
	return out.Sync()
}
