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

	"github.com/warrenmq/warren/store/values"
)

// retries repeats reads of tables and blob files that fail with a system error. Readers drop the messages that they cannot read, and such
// errors are often transient: a network disk comes back, other processes close their files. So the reader waits, as for a slow disk.
//
// EIO may also be a bad sector, which is permanent. It counts as damage once it has lasted for Options.Patience, and from then on
// immediately for that file. No other error indicates damage, so others are retried until the store is told to stop.
type retries struct {
	patience time.Duration // 0: nothing is retried
	stop     <-chan struct{}
	say      func(format string, args ...any)
	failure  *failure
	givenUp  sync.Map // names of files
}

// The bounds of the backoff between attempts.
const (
	firstPause   = 10 * time.Millisecond
	longestPause = time.Second
)

// maybeTransient reports whether an error is a system error other than "file does not exist".
func maybeTransient(err error) bool {
	errno, is := errors.AsType[syscall.Errno](err)
	return is && !errno.Is(fs.ErrNotExist)
}

// repeat takes the error of the first attempt, retries, and returns the error of the last.
func (r *retries) repeat(name string, err error, try func() error) error {
	began := time.Now()
	for pause := firstPause; r.patience > 0 && maybeTransient(err); pause = min(2*pause, longestPause) {
		if _, bad := r.givenUp.Load(name); errors.Is(err, syscall.EIO) && (bad || time.Since(began) >= r.patience) {
			r.givenUp.Store(name, true)
			break
		}
		if pause == longestPause && r.stopping() { // an error would lose messages; this is only a crash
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

// open opens a file. For a table, a blob file or one of the value log, the open and all reads are retried.
func (r *retries) open(fsys vfs.FS, name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fsys.Open(name, opts...)
	if !strings.HasSuffix(name, ".sst") && !strings.HasSuffix(name, blobEnding) && !strings.HasSuffix(name, values.Ending) {
		return f, err
	}
	if err = r.repeat(name, err, func() error { f, err = fsys.Open(name, opts...); return err }); err != nil {
		return nil, err
	}
	return &retriedFile{File: &aheadFile{File: f}, name: name, retries: r}, nil
}

// retriedFile is a table or a blob file whose reads are retried.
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

// checkAccess rejects a directory with files of data that this user may not read: retrying would not help.
func checkAccess(fsys vfs.FS, dir string, known manifestState) error {
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !values.Name.MatchString(name) })
	for _, name := range slices.AppendSeq(slices.AppendSeq(names, maps.Keys(known.tables)), maps.Keys(known.blobs)) {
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
