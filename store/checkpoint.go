package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// errClosing aborts a copy when the store closes.
var errClosing = errors.New("the data directory is being closed")

// errLogDamaged is returned for a copy whose write-ahead log lacks something that was confirmed.
var errLogDamaged = fmt.Errorf("%w: the write-ahead log (*.log) cannot be read as it was written", ErrDamaged)

// Checkpoint makes a consistent copy of the directory in dir, which must not exist. The copy holds everything committed before the call,
// and shares no files with the original. The files named in further are copied too, if they exist. Close aborts it.
//
// A partial copy may open as if it were complete, because the log is copied last. So the copy is made in dir.NUMBER.partial, and renamed at the end.
func (s *Store) Checkpoint(dir string, further ...string) error {
	err := errClosing
	if s.beginCopy() {
		defer s.copying.Done()
		err = s.checkpoint(s.disk.PathJoin(dir), further)
	}
	if err != nil {
		return fmt.Errorf("copying the data directory %s to %s: %w", s.dir, dir, Explain(err))
	}
	return nil
}

func (s *Store) beginCopy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.copying.Add(1)
	}
	return !s.closed
}

func (s *Store) checkpoint(dir string, further []string) error {
	fs := s.disk.FS // errors here do not end the process
	if _, err := fs.Stat(dir); err == nil {
		return os.ErrExist
	}
	parent, partial := fs.PathDir(dir), fmt.Sprintf("%s.%d.partial", dir, rand.Uint32())
	if err := makeDirIn(fs, parent, 0o755); err != nil {
		return err
	}
	if err := fs.MkdirAll(partial, 0o700); err != nil {
		return err
	}
	made := fs.PathJoin(partial, "data")
	err := s.copyTo(made, further)
	if errors.Is(err, errLogDamaged) && !s.readOnly && s.mayCompact(s.disk.free()) {
		s.say("%v. Its messages are written again from memory; check the disk", err)
		if err = errors.Join(s.DB.Flush(), fs.RemoveAll(made)); err == nil {
			err = s.copyTo(made, further)
		}
	}
	if err == nil {
		err = moveDir(fs, made, dir)
	}
	return errors.Join(err, fs.RemoveAll(partial), syncDirIn(fs, parent))
}

// copyTo returns when the copy is on the disk.
func (s *Store) copyTo(dir string, further []string) error {
	if err := s.SaveLostLog(); err != nil {
		return err
	}
	var err error
	promised := syncPoint{end: s.confirmed.Load(), file: s.disk.recorded.Load()}
	unpin := s.pinValues(func() { err = s.DB.Checkpoint(dir, pebble.WithFlushedWAL()) })
	if err == nil {
		err = s.values.CopyTo(dir, s.disk.shares.Load())
	}
	if unpin(); err != nil {
		return err
	}
	fs := s.disk.FS
	for _, name := range further {
		if err := vfs.Copy(fs, fs.PathJoin(s.dir, name), fs.PathJoin(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	if err := markCopy(fs, dir, promised); err != nil {
		return err
	}
	return syncDirIn(fs, dir)
}

// markCopy writes the synced mark of a new copy: the end of its log. Without it, a log that is cut off later would pass for a crash.
// It returns errLogDamaged if the log does not reach what was promised.
func markCopy(fs vfs.FS, dir string, promised syncPoint) error {
	known, err := readManifest(fs, dir)
	if err != nil {
		return err
	}
	files, err := readWALsFrom(fs, dir, known.log)
	if err != nil {
		return err
	}
	if checkMiddle(files) != nil || checkEnd(fs, dir, known, promised, files) != nil {
		return errLogDamaged
	}
	var end syncPoint
	for i := range files {
		if f := &files[i]; f.Records > 0 {
			end = syncPoint{end: f.End, file: f.Number}
		}
	}
	mark, err := openSynced(fs, dir)
	if err != nil {
		return err
	}
	return errors.Join(mark.note(end), mark.file.Sync(), mark.file.Close())
}
