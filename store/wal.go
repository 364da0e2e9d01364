package store

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
	"github.com/cockroachdb/pebble/v2/wal"
)

// WALFile is what was found in one file of the write-ahead log.
type WALFile struct {
	Path    string
	Number  uint64
	Records int
	Begin   uint64 // sequence number of its first record
	End     uint64 // sequence number after its last intact record; 0: it has none
	Whole   int64  // offset after that record
	// Damage is set if the file cannot be read to its end because a record in the middle is corrupted or unreadable. nil: no damage.
	Damage error
	// Torn is set if the file ends in the middle of a record, as after a crash.
	Torn bool
}

// readWALs reads the write-ahead log of a directory, oldest file first. EIO counts as damage of its file.
func readWALs(fs vfs.FS, dir string) ([]WALFile, error) { return scanWALs(fs, dir, 0, salvageWAL) }

// readWALsFrom is readWALs without the files numbered below first. It fails with EIO, which may pass.
func readWALsFrom(fs vfs.FS, dir string, first uint64) ([]WALFile, error) {
	return scanWALs(fs, dir, first, readWAL)
}

func scanWALs(fs vfs.FS, dir string, first uint64, read func(wal.LogicalLog) (WALFile, error)) ([]WALFile, error) {
	logs, err := wal.Scan(wal.Dir{FS: fs, Dirname: dir})
	if err != nil {
		return nil, err
	}
	files := make([]WALFile, 0, len(logs))
	for _, l := range logs {
		if uint64(l.Num) < first {
			continue
		}
		_, path := l.SegmentLocation(0)
		f, err := read(l)
		if err != nil {
			return nil, fmt.Errorf("file %s: %w", path, err)
		}
		f.Path, f.Number = path, uint64(l.Num)
		files = append(files, f)
	}
	return files, nil
}

func salvageWAL(l wal.LogicalLog) (WALFile, error) {
	f, err := readWAL(l)
	if !errors.Is(err, syscall.EIO) {
		return f, err
	}
	_, path := l.SegmentLocation(0)
	f.Damage = fmt.Errorf("%w: file %s, offset %d: the rest cannot be read: %w", ErrDamaged, path, f.Whole, syscall.EIO)
	return f, nil
}

func readWAL(l wal.LogicalLog) (f WALFile, err error) {
	r := l.OpenForRead()
	defer func() { err = errors.Join(err, r.Close()) }()
	for {
		data, at, err := r.NextRecord()
		f.Whole = at.PreviousFilesBytes + at.Physical
		switch {
		case err == nil:
		case errors.Is(err, io.EOF):
			return f, nil
		case errors.Is(err, record.ErrUnexpectedEOF):
			f.Torn = true
			return f, nil
		case errors.Is(err, record.ErrInvalidChunk), errors.Is(err, record.ErrZeroedChunk):
			f.Damage = fmt.Errorf("%w: file %s, offset %d: a record is not what was written, and records behind it say that it was synced",
				ErrDamaged, at.PhysicalFile, at.Physical)
			return f, nil
		default:
			return f, err
		}
		whole, err := io.ReadAll(io.LimitReader(data, batchrepr.HeaderLen)) // NextRecord has checked all of it
		if err != nil {
			return f, err
		}
		head, ok := batchrepr.ReadHeader(whole)
		if !ok {
			f.Damage = fmt.Errorf("%w: file %s, offset %d: a record is not a batch", ErrDamaged, at.PhysicalFile, at.Physical)
			return f, nil
		}
		if f.Records++; f.Records == 1 {
			f.Begin = uint64(head.SeqNum)
		}
		f.End = uint64(head.SeqNum) + uint64(head.Count)
	}
}

// dropSpareLogs frees the space of obsolete log files. Pebble keeps them for reuse, but only within one process. The next start would
// remove them, and on a journalling file system each removal would delay its syncs by some 20 ms.
func dropSpareLogs(fs vfs.FS, dir string) error {
	known, err := readManifest(fs, dir)
	if err != nil {
		return err
	}
	logs, err := wal.Scan(wal.Dir{FS: fs, Dirname: dir})
	if err != nil {
		return err
	}
	for i, l := range logs {
		_, path := l.SegmentLocation(0)
		if uint64(l.Num) < known.log {
			err = errors.Join(err, fs.Remove(path))
		} else if f, readErr := readWAL(l); readErr == nil && f == (WALFile{}) && uint64(l.Num) == known.log && i == len(logs)-1 { // see lacksOldestLog
			err = errors.Join(err, empty(fs, path))
		}
	}
	return err
}

// makeRoomToOpen drops the spare logs that a killed process has left, if the disk has less than its reserve. Pebble would first write the
// log's records to tables, and fail at every start. The manifest that makes them spare may not be synced yet.
func (d *disk) makeRoomToOpen(reserve uint64) error {
	if d.free() >= reserve {
		return nil
	}
	name, err := atomicfs.ReadMarker(d.FS, d.dir, manifestMarker)
	if err != nil || name == "" {
		return err
	}
	f, err := d.FS.OpenReadWrite(d.PathJoin(d.dir, name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close(), syncDirIn(d.FS, d.dir)); err != nil {
		return err
	}
	return dropSpareLogs(d.FS, d.dir)
}

// empty replaces a file by an empty one.
func empty(fs vfs.FS, path string) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	return f.Close()
}
