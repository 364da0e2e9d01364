package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/keys"
)

// syncedMark records, outside the write-ahead log, up to which write the log was synced.
//
// A crash leaves a log that ends in the middle of a record. That record was never confirmed, and it is right to continue without it. A log
// whose last records are corrupted looks the same. The mark distinguishes the two. It is written after each sync and before the callbacks,
// without a sync of its own: it survives the process, and after a power failure it may be older than the log, never newer.
//
// On disk: the sequence number after the last synced write, 8 bytes; the number of a log file that has a synced record, 8 bytes; the
// checksum of these, 4 bytes.
type syncedMark struct {
	file vfs.File
	data [syncedSize]byte
}

const (
	syncedSize = 20
	syncedSum  = 16 // where the checksum begins
)

// syncPoint is the content of the mark: the sequence number after a write, and the log file that holds the write, or a later one. Other
// versions may name an earlier file. end is 0 if the mark is empty.
type syncPoint struct{ end, file uint64 }

var syncedSums = crc32.MakeTable(crc32.Castagnoli)

// openSynced opens the mark for writing. An empty one is synced: after a power failure, the name of a file that never was may lead to the
// content of a removed one.
func openSynced(fs vfs.FS, dir string) (*syncedMark, error) {
	f, err := fs.OpenReadWrite(fs.PathJoin(dir, keys.SyncedFile), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("opening the mark of what is synced: %w", err)
	}
	info, err := f.Stat()
	if err == nil && info.Size() == 0 {
		err = f.Sync()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &syncedMark{file: f}, nil
}

// readSynced returns the recorded sync point; zero if there is none.
func readSynced(fs vfs.FS, dir string) (p syncPoint, err error) {
	path := fs.PathJoin(dir, keys.SyncedFile)
	f, err := fs.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, err
	}
	data, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return p, err
	}
	if len(data) == 0 || bytes.Equal(data, make([]byte, syncedSize)) {
		return p, nil // never written, or a power failure kept its size but not its content
	}
	if len(data) < syncedSize || binary.LittleEndian.Uint32(data[syncedSum:]) != crc32.Checksum(data[:syncedSum], syncedSums) {
		return p, fmt.Errorf("%w: file %s, offset 0: the mark of what is synced is not whole; if nothing else is wrong, remove it",
			ErrDamaged, path)
	}
	return syncPoint{end: binary.LittleEndian.Uint64(data), file: binary.LittleEndian.Uint64(data[8:])}, nil
}

// note writes a sync point to the mark.
func (m *syncedMark) note(p syncPoint) error {
	binary.LittleEndian.PutUint64(m.data[:], p.end)
	binary.LittleEndian.PutUint64(m.data[8:], p.file)
	binary.LittleEndian.PutUint32(m.data[syncedSum:], crc32.Checksum(m.data[:syncedSum], syncedSums))
	_, err := m.file.WriteAt(m.data[:], 0)
	return err
}

// endOf returns the sequence number after an applied batch. It takes the batch's bytes, because Pebble takes over a batch of half a
// memtable or more, which then reports nothing.
func endOf(written []byte) uint64 {
	head, _ := batchrepr.ReadHeader(written)
	return uint64(head.SeqNum) + uint64(head.Count)
}
