package store

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/meter"
	"github.com/warrenmq/warren/store/values"
)

// disk is the file system as Pebble sees it. It adds the behaviour in blobs.go, blobrewrite.go, badblocks.go, retry.go, logfile.go,
// marker.go and place.go, and the following.
//
// A failed write or sync ends the process immediately, with an error that names the file. So nothing depends on how Pebble handles such an
// error: a failed sync may have discarded dirty pages, and a retry would succeed. Writing a backup is the exception: only the backup fails.
//
// A backup shares no file with the directory, because a bad sector would damage both.
type disk struct {
	vfs.FS
	dir      string
	readOnly bool
	lock     openedPath
	failure  *failure
	now      func() time.Time
	written  written
	blobs    blobs
	rewrites blobRewrites
	bad      badBlocks
	retries  retries
	values   *values.Log
	syncTime syncTime
	log      atomic.Pointer[logFile] // the newest
	recorded atomic.Uint64           // number of the newest log in which a record was synced
	needed   neededLogs
	shares   atomic.Bool // files may be linked: see Store.KeepCopy
	closing  atomic.Bool // aborts copies in progress: see Store.Checkpoint
}

// written counts what went to the disk.
type written struct {
	syncs atomic.Int64
	bytes *meter.Meter
}

// Filling returns a channel that is signalled whenever a few more megabytes have been written. It is for one receiver.
func (s *Store) Filling() <-chan struct{} { return s.disk.written.bytes.Stepped() }

// Written returns the number of file and directory syncs since the start, and the bytes written to files.
func (s *Store) Written() (syncs, bytes int64) {
	return s.disk.written.syncs.Load(), s.disk.written.bytes.Bytes()
}

// own reports whether a file is directly in the data directory.
func (d *disk) own(name string) bool { return d.PathDir(name) == d.PathDir(d.PathJoin(d.dir, "x")) }

// errShared makes Pebble copy a file instead of linking it.
var errShared = errors.New("a backup shares no files with the data directory")

// Link implements vfs.FS. Pebble copies what cannot be linked.
func (d *disk) Link(from, to string) error {
	if d.shares.Load() {
		return d.FS.Link(from, to)
	}
	return errShared
}

func (d *disk) failOn(err error) error {
	if err != nil {
		d.failure.happened(fmt.Errorf("writing to the data directory failed: %w", err))
	}
	return err
}

// Create implements vfs.FS.
func (d *disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if d.isMarker(name) {
		return d.createMarker(name, category)
	}
	return d.create(name, category)
}

func (d *disk) create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if !d.own(name) {
		if d.closing.Load() {
			return nil, errClosing
		}
		return d.FS.Create(name, category)
	}
	if err := d.checkPlace(); err != nil {
		return nil, d.failOn(err)
	}
	if err := d.mayCreate(name); err != nil {
		return nil, err
	}
	f, err := d.FS.Create(name, category)
	return d.forWriting(name, category, f, err)
}

// forWriting wraps a file that is written from its beginning.
func (d *disk) forWriting(name string, category vfs.DiskWriteCategory, f vfs.File, err error) (vfs.File, error) {
	if err != nil || category != logCategory && category != values.Category {
		return d.watch(f, err)
	}
	var place openedPath
	if d.lock.path != "" {
		place, _ = identifyPath(name) // a missing file is later detected as lost
	}
	if category == values.Category {
		return d.watch(&placedFile{File: f, place: place}, nil)
	}
	log := newLogFile(f, name, d)
	log.place = place
	d.log.Store(log)
	return d.watch(log, nil)
}

// OpenReadWrite implements vfs.FS.
func (d *disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return d.watch(d.FS.OpenReadWrite(name, category, opts...))
}

// OpenDir implements vfs.FS: directories are synced too. Pebble opens them even if it only reads.
func (d *disk) OpenDir(name string) (vfs.File, error) {
	if d.readOnly || !d.own(d.PathJoin(name, "x")) {
		return d.FS.OpenDir(name)
	}
	return d.watch(d.FS.OpenDir(name))
}

// ReuseForWrite implements vfs.FS.
func (d *disk) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := d.checkPlace(); err != nil {
		return nil, d.failOn(err)
	}
	d.needed.flushed(from)
	f, err := d.FS.ReuseForWrite(from, to, category)
	if errors.Is(err, os.ErrNotExist) { // the spare log was removed from outside
		return d.Create(to, category)
	}
	return d.forWriting(to, category, f, err)
}

// Remove implements vfs.FS. Pebble would leave a file that it cannot remove without a word.
func (d *disk) Remove(name string) error {
	if err := d.beforeRemoval(name); err != nil {
		return err
	}
	d.needed.flushed(name)
	err := d.FS.Remove(name)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		d.retries.say("%v: the file is no longer needed, and takes up space until the next start", err)
	}
	return err
}

// Rename implements vfs.FS.
func (d *disk) Rename(from, to string) error { return d.failOn(d.FS.Rename(from, to)) }

// GetDiskUsage implements vfs.FS. After ErrUnsupported Pebble keeps its last figure. It would report any other error like a failed compaction.
func (d *disk) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	usage, err := d.FS.GetDiskUsage(path)
	if err != nil || usage == (vfs.DiskUsage{}) { // some file systems, such as ramfs, report no size
		return usage, vfs.ErrUnsupported
	}
	return usage, nil
}

// Unwrap implements vfs.FS.
func (d *disk) Unwrap() vfs.FS { return d.FS }

func (d *disk) watch(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, d.failOn(err)
	}
	return &diskFile{File: f, disk: d}, nil
}

// diskFile is a file on which a failed write ends the process.
type diskFile struct {
	vfs.File
	disk *disk
}

func (f *diskFile) failOn(what string, err error) error {
	if err != nil {
		f.disk.failure.happened(fmt.Errorf("%s the data directory failed: %w", what, err))
	}
	return err
}

// The methods of vfs.File that change the file or make changes durable. Preallocate is not among them: where a file system does not support
// it, such as NFS, files grow as they are written.

func (f *diskFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.disk.written.bytes.Add(n)
	return n, f.failOn("writing to", err)
}

func (f *diskFile) WriteAt(p []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(p, at)
	f.disk.written.bytes.Add(n)
	return n, f.failOn("writing to", err)
}

func (f *diskFile) Sync() error {
	f.disk.written.syncs.Add(1)
	return f.failOn("syncing", f.File.Sync())
}

func (f *diskFile) SyncData() error {
	f.disk.written.syncs.Add(1)
	return f.failOn("syncing", f.File.SyncData())
}

func (f *diskFile) SyncTo(length int64) (full bool, err error) {
	full, err = f.File.SyncTo(length)
	return full, f.failOn("syncing", err)
}

// Close may be the first call to report a failed write.
func (f *diskFile) Close() error {
	err := f.File.Close()
	if errors.Is(err, os.ErrClosed) {
		return err
	}
	return f.failOn("closing a file of", err)
}

// Stat is called on a reused log file, and Pebble panics if it fails.
func (f *diskFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	return info, f.failOn("looking at a file of", err)
}
