package store

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
)

// beforeOpen checks a directory before anything in it is changed. The write-ahead log must begin where the manifest ends, have no gap, and
// reach as far as it was synced. It returns the sync point of the synced mark.
func beforeOpen(fs vfs.FS, dir string, known manifestState) (promised syncPoint, err error) {
	if promised, err = readSynced(fs, dir); err != nil || known.next == 0 {
		return promised, err
	}
	files, err := readWALsFrom(fs, dir, known.log) // older ones are flushed, and await reuse
	if err != nil {
		return promised, err
	}
	return promised, cmp.Or(checkBegin(fs, dir, known, files), checkMiddle(files), checkEnd(fs, dir, known, promised, files))
}

// checkTables rejects a directory that lacks one of its tables. Pebble would not open it either, but would not report it as damaged.
func checkTables(fs vfs.FS, dir string, known manifestState) error {
	wrong := wrongSizes(fs, dir, known.tables)
	if len(wrong) == 0 {
		return nil
	}
	for _, err := range wrong {
		if !errors.Is(err, ErrDamaged) { // it may pass
			return err
		}
	}
	first := slices.Sorted(maps.Keys(wrong))[0]
	return fmt.Errorf("%w (tables that are not whole: %d of %d); %s", wrong[first], len(wrong), len(known.tables), recoveryAdvice)
}

// checkBegin rejects a directory whose log begins too late. Either its oldest file is lost, which Pebble would not notice. Or the manifest
// is truncated, and Pebble would remove the tables that it does not name.
func checkBegin(fs vfs.FS, dir string, known manifestState, files []WALFile) error {
	first := slices.IndexFunc(files, func(f WALFile) bool { return f.Records > 0 })
	if first < 0 {
		return nil
	}
	lost, err := lacksOldestLog(fs, dir, known, &files[0])
	if err != nil || !lost && files[first].Begin <= known.next {
		return err
	}
	name, err := atomicfs.ReadMarker(fs, dir, manifestMarker)
	return errors.Join(err, fmt.Errorf("%w: the writes before file %s are missing: an older *.log file was removed or emptied, or the file %s has lost its end; %s",
		ErrDamaged, files[first].Path, fs.PathJoin(dir, name), recoveryAdvice))
}

// lacksOldestLog reports whether a log that has records has lost its first file. Sequence numbers cannot tell, since the manifest also
// knows of writes that are in no table.
//
// The manifest names the first file, except between a start and the next flush. Then it is the one that the start has made, before its
// options file. A file that others follow is never empty: it ends with a trailer.
func lacksOldestLog(fs vfs.FS, dir string, known manifestState, oldest *WALFile) (bool, error) {
	_, started, err := newestOptions(fs, dir)
	if err != nil || started == 0 {
		return false, err
	}
	info, err := fs.Stat(oldest.Path)
	return err == nil && (oldest.Number > max(known.log, started) || info.Size() == 0), err
}

// checkMiddle rejects a log with a gap. Pebble would silently skip a missing or empty file.
func checkMiddle(files []WALFile) error {
	var before *WALFile // the last with records
	for i := range files {
		f := &files[i]
		switch {
		case f.Damage != nil:
			return f.Damage
		case f.Torn && i < len(files)-1: // only the newest file may end like that
			return fmt.Errorf("%w: file %s, offset %d: the records end here, and newer files of the log say that there were more",
				ErrDamaged, f.Path, f.Whole)
		case f.Records == 0:
			continue
		case before != nil && f.Begin > before.End:
			return fmt.Errorf("%w: a part of the log is missing between file %s, offset %d, and file %s; %s",
				ErrDamaged, before.Path, before.Whole, f.Path, recoveryAdvice)
		}
		before = f
	}
	return nil
}

// checkEnd rejects a directory that lacks the last synced write, which must be in the log or in a table.
func checkEnd(fs vfs.FS, dir string, known manifestState, promised syncPoint, files []WALFile) error {
	end := WALFile{Path: dir, End: known.next}
	if promised.end > 0 && promised.file >= known.log {
		at := slices.IndexFunc(files, func(f WALFile) bool { return f.Number == promised.file })
		if at < 0 {
			return fmt.Errorf("%w: the file %s is missing, and with it what was written last; put it back, or remove the file %s beside it to go on without that",
				ErrDamaged, fs.PathJoin(dir, fmt.Sprintf("%06d.log", promised.file)), keys.SyncedFile)
		}
		end = files[at]
	}
	for i := range files {
		if files[i].Records > 0 {
			end = files[i]
		}
	}
	if end.End < promised.end {
		return missing(end.Path, end.Whole)
	}
	return nil
}

func missing(path string, offset int64) error {
	return fmt.Errorf("%w: file %s, offset %d: writes that were confirmed are missing here, the log was synced further than it can be read; "+
		"put the file back as it was, or remove the file %s beside it to go on without them", ErrDamaged, path, offset, keys.SyncedFile)
}

// afterOpen checks the format version, and that the opened database reaches the sync point.
func (s *Store) afterOpen(dir string, begins format.Version, promised syncPoint) error {
	if err := s.checkVersion(dir, begins); err != nil {
		return err
	}
	b := s.DB.NewBatch()
	defer func() { _ = b.Close() }()
	if err := b.Set(keys.FormatVersion, binary.LittleEndian.AppendUint32(nil, uint32(s.Format())), nil); err != nil {
		return err
	}
	if err := s.DB.Apply(b, pebble.NoSync); err != nil {
		return err
	}
	if uint64(b.SeqNum()) < promised.end {
		return missing(dir, 0)
	}
	return nil
}

// checkEmpty rejects a database that another program has written.
func (s *Store) checkEmpty(dir string) (err error) {
	it, err := s.DB.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	if it.First() {
		return fmt.Errorf("the data directory %s has no format version: Warren did not write it", dir)
	}
	return it.Error()
}
