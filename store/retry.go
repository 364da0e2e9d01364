package store

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// retries repeat the reads of tables and blobs that the system refuses. Readers drop the messages that they cannot read, and such an error
// often passes: a network disk comes back, other processes close their files. So the reader waits, as for a slow disk.
//
// EIO may also be a bad sector, which never passes. It counts as damage once it has lasted for Options.Patience, and from then on at once
// for that file. No other error is a sign of damage, so it is retried until the store is to stop.
type retries struct {
	patience time.Duration // 0: nothing is retried
	stop     <-chan struct{}
	say      func(format string, args ...any)
	failure  *failure
	givenUp  sync.Map // names of files
}

// The pauses between tries.
const (
	firstPause   = 10 * time.Millisecond
	longestPause = time.Second
)

// mayPass reports whether an error is the system's, and says something else than that the file is gone.
func mayPass(err error) bool {
	errno, is := errors.AsType[syscall.Errno](err)
	return is && !errno.Is(fs.ErrNotExist)
}

// repeat takes the error of a first try, and gives that of the last.
func (r *retries) repeat(name string, err error, try func() error) error {
	began := time.Now()
	for pause := firstPause; r.patience > 0 && mayPass(err); pause = min(2*pause, longestPause) {
		if _, bad := r.givenUp.Load(name); errors.Is(err, syscall.EIO) && (bad || time.Since(began) >= r.patience) {
			r.givenUp.Store(name, true)
			break
		}
		if pause == longestPause && r.stopping() { // an error would cost messages; this costs what a crash does
			r.failure.happened(fmt.Errorf("the data directory cannot be read: %w", err))
			break
		}
		r.say("%v: deliveries wait until the file can be read", err)
		time.Sleep(pause)
		err = try()
	}
	return err
}

func (r *retries) stopping() bool {
	select {
	case <-r.stop:
		return true
	default:
		return false
	}
}

// open opens a file. If it is a table or a blob, that and its reads are retried.
func (r *retries) open(fsys vfs.FS, name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fsys.Open(name, opts...)
	if !strings.HasSuffix(name, ".sst") && !strings.HasSuffix(name, blobEnding) {
		return f, err
	}
	if err = r.repeat(name, err, func() error { f, err = fsys.Open(name, opts...); return err }); err != nil {
		return nil, err
	}
	return &retriedFile{File: f, name: name, retries: r}, nil
}

// retriedFile is a table or a blob.
type retriedFile struct {
	vfs.File
	name    string
	retries *retries
}

// ReadAt implements io.ReaderAt.
func (f *retriedFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	if err != nil {
		err = f.retries.repeat(f.name, err, func() error { n, err = f.File.ReadAt(p, at); return err })
	}
	return n, err
}

// Stat implements vfs.File.
func (f *retriedFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		err = f.retries.repeat(f.name, err, func() error { info, err = f.File.Stat(); return err })
	}
	return info, err
}

// checkAccess refuses a directory with tables or blobs that this user may not read: waiting would not help.
func checkAccess(fsys vfs.FS, dir string, known live) error {
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(known.tables)), maps.Keys(known.blobs)) {
		f, err := fsys.Open(fsys.PathJoin(dir, name))
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%w; give all files of the directory to the user that the broker runs as (chown -R)", err)
		}
		if err == nil {
			_ = f.Close() // nothing was read or written
		}
	}
	return nil
}
