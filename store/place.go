package store

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// openedPath is a path and the file that it named when it was opened. An open file can still be written and synced after it is unlinked,
// but the next start would not find it. The zero value is for a virtual file system.
type openedPath struct {
	path    string
	file    fileID
	unknown bool // the file could not be identified, so any at the path counts as it
}

// identifyPath records which file a path names.
func identifyPath(path string) (openedPath, error) {
	file, _, err := identify(path)
	return openedPath{path: path, file: file, unknown: err != nil && !isAbsent(err)}, err
}

// lost reports whether the path has stopped naming the file, or the file is shorter than size. On any other error it returns false, and the
// next write reveals the problem.
func (p openedPath) lost(size int64) bool {
	if p.path == "" {
		return false
	}
	now, has, err := identify(p.path)
	return isAbsent(err) || err == nil && (!p.unknown && !now.is(p.file) || has < size)
}

func isAbsent(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// checkPlace verifies, by the lock file, that the data directory was not removed or replaced. New files would go into whatever directory has its name.
func (d *disk) checkPlace() error {
	if d.lock.lost(0) {
		return fmt.Errorf("%s, or its file %s, was removed, moved or replaced while it is in use", d.dir, lockFile)
	}
	return nil
}

// placedFile is a file of the value log that is being written. Unlike the write-ahead log it has no copy in memory, so its loss is a failure.
type placedFile struct {
	vfs.File
	place openedPath
}

// WriteAt implements io.WriterAt.
func (f *placedFile) WriteAt(p []byte, at int64) (int, error) {
	if f.place.lost(at) {
		return 0, fmt.Errorf("%s was removed, moved or emptied while it is in use; it holds messages", f.place.path)
	}
	return f.File.WriteAt(p, at)
}

// detectLoss records whether the log file was removed or truncated. A write would hide a truncation.
func (f *logFile) detectLoss() {
	if f.place.lost(f.end.Load()) {
		f.lost.Store(true)
	}
}

// neededLogs lists the files of the write-ahead log whose content may be in no table, oldest first. There can be several for a long time:
// Pebble does not flush a full memtable while it is small.
type neededLogs struct {
	mu   sync.Mutex
	list []*logFile // its elements are never overwritten
}

func (n *neededLogs) all() []*logFile {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.list
}

func (n *neededLogs) add(log *logFile) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = append(n.list, log)
}

// flushed forgets a file, and the older ones. It ignores other names.
func (n *neededLogs) flushed(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = n.list[slices.IndexFunc(n.list, func(log *logFile) bool { return log.name == name })+1:]
}

// forgetFlushedLogs spares each commit a look at the files that Pebble keeps for reuse.
func (s *Store) forgetFlushedLogs() {
	logs := s.disk.needed.all() // first: a log that begins meanwhile only makes the count too high
	if flushed := len(logs) - int(s.DB.Metrics().WAL.Files); flushed > 0 {
		s.disk.needed.flushed(logs[flushed-1].name)
	}
}

// lostLog returns the newest needed file of the write-ahead log that was removed or truncated; nil if there is none.
func (d *disk) lostLog() *logFile {
	for _, log := range slices.Backward(d.needed.all()) {
		if log != d.log.Load() { // that one is looked at before each write
			log.detectLoss()
		}
		if log.lost.Load() && slices.Contains(d.needed.all(), log) { // Pebble may have dropped it meanwhile
			return log
		}
	}
	return nil
}

// flushIfLogLost ensures that the next start finds everything written. The write-ahead log's files end in .log, so operators and clean-up
// jobs may delete them. Their content is then still in memory, and is flushed to tables.
func (s *Store) flushIfLogLost() error {
	if err := s.disk.checkPlace(); err != nil {
		return err
	}
	log := s.disk.lostLog()
	if log == nil {
		return nil
	}
	if err := s.DB.Flush(); err != nil {
		return err
	}
	s.disk.needed.flushed(log.name)
	s.say("%s was removed, moved or emptied. It held messages, which were written again from memory; a crash before that would have lost them. "+
		"Keep log rotation and clean-up jobs out of the data directory", log.name)
	return nil
}

// SaveLostLog writes the content of the write-ahead log to tables if one of its files was removed or truncated, without waiting for the next write.
func (s *Store) SaveLostLog() error {
	if s.readOnly {
		return nil
	}
	s.disk.log.Load().detectLoss()
	return s.flushIfLogLost()
}
