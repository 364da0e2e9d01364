package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// Pebble rewrites a blob file to drop the values that are no longer referenced. If it meets damage while reading the old file, it panics,
// either immediately or when the store is closed. It does not panic if the new file cannot be created, so creation fails unless the old
// file is intact. It also fails if the disk may not hold the new file, since a failed write ends the process.

// blobRewrites tracks the blob files that are being rewritten.
type blobRewrites struct {
	mu          sync.Mutex
	files       map[int]string // by job
	replaced    []string       // by a rewrite, and not deleted yet
	urgentUntil time.Time
	pausedUntil time.Time
	room        uint64 // the store's reserve; constant
}

// Blob files are rewritten while more than this part of them is garbage.
const (
	garbageUsual  = 0.1
	garbageUrgent = 0.03
	garbageAll    = 1 // disables rewrites
)

// urgentTime is for how long garbageUrgent holds after Store.FreeSpace.
const urgentTime = 2 * time.Second

// rewritePause is for how long rewrites are disabled after one did not fit: Pebble would retry immediately.
const rewritePause = time.Second

// garbageRatio returns the part of blob files that may be garbage now. A long read keeps the files that were replaced since it began, so
// that rewrites only take space. They then stop at the reserve.
func (d *disk) garbageRatio() float64 {
	a := &d.rewrites
	a.mu.Lock()
	kept := len(a.replaced) > 1 // the last one may be about to be deleted
	urgentUntil, pausedUntil := a.urgentUntil, a.pausedUntil
	a.mu.Unlock()
	switch {
	case d.blobs.damaged.Load(), d.now().Before(pausedUntil), kept && d.free() < a.room:
		return garbageAll
	case d.now().Before(urgentUntil):
		return garbageUrgent
	}
	return garbageUsual
}

func (a *blobRewrites) hurry(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.urgentUntil = now.Add(urgentTime)
}

func (a *blobRewrites) pause(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pausedUntil = now.Add(rewritePause)
}

func (a *blobRewrites) begin(job int, file string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.files == nil {
		a.files = map[int]string{}
	}
	a.files[job] = file
}

func (a *blobRewrites) end(job int, replaced bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if file := a.files[job]; replaced && file != "" {
		a.replaced = append(a.replaced, file)
	}
	delete(a.files, job)
}

// deleted forgets a file, even before its rewrite has ended.
func (a *blobRewrites) deleted(file string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.replaced = slices.DeleteFunc(a.replaced, func(f string) bool { return f == file })
	maps.DeleteFunc(a.files, func(_ int, f string) bool { return f == file })
}

// listen tracks blob file rewrites, and disables them after the first failure: Pebble would retry immediately, and for ever.
func (d *disk) listen(l *pebble.EventListener, say func(format string, args ...any)) {
	path := func(number fmt.Stringer) string { return d.PathJoin(d.dir, number.String()+blobEnding) }
	l.BlobFileDeleted = func(info pebble.BlobFileDeleteInfo) { d.rewrites.deleted(path(info.FileNum)) }
	l.BlobFileRewriteBegin = func(info pebble.BlobFileRewriteInfo) {
		d.rewrites.begin(info.JobID, path(info.Input.DiskFileNum))
	}
	l.BlobFileRewriteEnd = func(info pebble.BlobFileRewriteInfo) {
		d.rewrites.end(info.JobID, info.Err == nil)
		if info.Err != nil && !errors.Is(info.Err, pebble.ErrCancelledCompaction) && !d.blobs.damaged.Swap(true) {
			say("a file cannot be written anew, and until the next start none is, so that more of the disk is used: %v", info.Err)
		}
	}
}

// RewritesBlobs reports whether blob files that are partly garbage are rewritten. That ends when damage is met.
func (s *Store) RewritesBlobs() bool { return !s.disk.blobs.damaged.Load() }

// mayCreate returns an error for a new blob file if the file that it replaces is damaged or too large. Pebble does not reveal which file
// that is, so all files being rewritten are checked: they are few.
func (d *disk) mayCreate(name string) error {
	if !strings.HasSuffix(name, blobEnding) || !inBlobRewrite() {
		return nil
	}
	d.rewrites.mu.Lock()
	files := slices.Collect(maps.Values(d.rewrites.files))
	d.rewrites.mu.Unlock()
	for _, file := range files {
		if d.lacksRoomToRewrite(file) {
			d.rewrites.pause(d.now())
			return pebble.ErrCancelledCompaction
		}
		if err := d.readBlob(file); err != nil {
			return err
		}
	}
	return nil
}

// lacksRoomToRewrite reports whether less is free than a file's size, and a quarter more for what else is written meanwhile.
func (d *disk) lacksRoomToRewrite(name string) bool {
	info, err := d.Stat(name) // readBlob reports a missing file
	return err == nil && d.free() < uint64(info.Size()+info.Size()/4)
}

// inBlobRewrite reports whether the call stack is that of a blob file rewrite, as opposed to the writing of a new blob file.
func inBlobRewrite() bool {
	var callers [32]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, "runBlobFileRewriteLocked") {
			return true
		}
		if !more {
			return false
		}
	}
}

// readBlob reads a blob from its first block to its last.
func (d *disk) readBlob(name string) error {
	f, err := d.Open(name)
	if err != nil {
		return err
	}
	starts, err := blockOffsets(f)
	var p []byte
	for i := 0; err == nil && i < len(starts)-1; i++ {
		size := int(starts[i+1] - starts[i])
		p = slices.Grow(p[:0], size)[:size]
		_, err = f.ReadAt(p, starts[i])
	}
	return errors.Join(err, f.Close())
}

// blockOffsets returns the offset of each block of a blob file, and the end of the last block. The file's index is a columnar block whose
// second column holds these offsets.
func blockOffsets(f sstable.ReadableFile) (list []int64, err error) {
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, err
	}
	reader, err := blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{})
	if err != nil {
		return nil, err
	}
	index, err := reader.ReadIndexBlock(context.Background(), block.NoReadEnv, nil)
	if err != nil {
		return nil, err
	}
	defer index.Release()
	const head, column = 4, 1
	var d colblk.BlockDecoder
	d.Init(index.BlockData(), head)
	starts := colblk.DecodeColumn(&d, column, d.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range d.Rows() + 1 {
		list = append(list, int64(starts.At(i)))
	}
	return list, nil
}
