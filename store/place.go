package store

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// place is where a file was when it was opened. An open file can be written and synced when its name is gone, and no start would find it. The zero
// value is for a file system that is not the machine's.
type place struct {
	path string
	file fileID
}

// placeOf notes what a name leads to.
func placeOf(path string) (place, error) {
	file, _, err := identify(path)
	return place{path, file}, err
}

// left reports whether the name no longer leads to the file, with at least so many bytes. If the file system does not say, the next write shows what is wrong.
func (p place) left(size int64) bool {
	if p.path == "" {
		return false
	}
	now, has, err := identify(p.path)
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || err == nil && (!now.is(p.file) || has < size)
}

// checkPlace knows the data directory by its lock file. New files would go into whatever has its name now.
func (d *disk) checkPlace() error {
	if d.lock.left(0) {
		return fmt.Errorf("%s, or its file %s, was removed, moved or replaced while it is in use", d.dir, lockFile)
	}
	return nil
}

// look notes whether somebody has taken the log away, or emptied it. A write would hide the latter.
func (f *logFile) look() {
	if f.place.left(f.end.Load()) {
		f.lost.Store(true)
	}
}

// keepWritten sees to it that a start finds all that was written. The write-ahead log has the ending of files that operators and their programs clear
// away; what it held is still in memory then, and is written to tables.
func (s *Store) keepWritten() error {
	if err := s.disk.checkPlace(); err != nil {
		return err
	}
	log := s.disk.log.Load()
	if !log.lost.Load() {
		return nil
	}
	if err := s.DB.Flush(); err != nil {
		return err
	}
	s.say("%s was removed, moved or emptied. It held messages, which were written again from memory; a crash before that would have lost them. "+
		"Keep log rotation and clean-up jobs out of the data directory", log.name)
	return nil
}

// keepAtRest is keepWritten where no write has just looked at the log.
func (s *Store) keepAtRest() error {
	if s.readOnly {
		return nil
	}
	s.disk.log.Load().look()
	return s.keepWritten()
}
