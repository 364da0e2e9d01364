package journal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"
)

// logFile is a file that lines are appended to. It may be a pipe without a reader: reopen waits neither for a write nor for a reader.
type logFile struct {
	name     string
	file     atomic.Pointer[os.File]
	outlet   *outlet   // its only writer
	rotation *rotation // nil: none
	stuck    bool      // the last rotation has failed. owner: Write
}

const fileMode = 0o640

// reopen opens or reopens the file by its name. If that fails, the previous file stays in use.
func (f *logFile) reopen() error {
	var file *os.File
	flags := os.O_APPEND | os.O_CREATE | os.O_WRONLY
	if f.file.Load() != nil {
		flags |= syscall.O_NONBLOCK
	}
	err := os.MkdirAll(filepath.Dir(f.name), 0o750)
	if err == nil {
		file, err = os.OpenFile(f.name, flags, fileMode) //nolint:gosec // the group may read logs
	}
	if err != nil {
		return fmt.Errorf("the log file %s (log.file, log.audit, log.dir): %w", f.name, err)
	}
	if before := f.file.Swap(file); before != nil {
		return before.Close()
	}
	return nil
}

// Write implements io.Writer. If the file is replaced during a write, the rest goes to the new one.
func (f *logFile) Write(line []byte) (written int, err error) {
	if f.rotation != nil {
		f.rotateIfDue()
	}
	for {
		file := f.file.Load()
		n, err := file.Write(line[written:])
		if written += n; !errors.Is(err, os.ErrClosed) || f.file.Load() == file {
			return written, err
		}
	}
}

// isAt reports whether a path names the file that is open.
func (f *logFile) isAt(path string) bool {
	open, unknown := f.file.Load().Stat()
	named, err := os.Stat(path)
	return unknown == nil && err == nil && os.SameFile(open, named)
}

// isCut reports whether the file ends in the middle of a line.
func (f *logFile) isCut() bool {
	info, err := f.file.Load().Stat()
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(f.name)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	var last [1]byte
	_, err = file.ReadAt(last[:], info.Size()-1)
	return err == nil && last[0] != '\n'
}

// rotateIfDue rotates the file, or opens the new one if that has failed before. Until then lines go to the file that is open.
func (f *logFile) rotateIfDue() {
	open, err := f.file.Load().Stat()
	if err != nil || !f.rotation.isDue(open, time.Now()) && (!f.stuck || f.isAt(f.name)) {
		return
	}
	if _, err := os.Readlink(f.name); err == nil { // such as /dev/stdout
		return
	}
	if f.isAt(f.name) { // otherwise it has been moved aside already
		err = f.rotation.rotate(f.name)
	}
	if err == nil {
		err = f.reopen()
	}
	if err != nil && !f.stuck {
		fmt.Fprintln(os.Stderr, "warren: the log file cannot be rotated:", err)
	}
	f.stuck = err != nil
}
