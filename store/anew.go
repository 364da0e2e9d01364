package store

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// Pebble writes a blob anew, without the values that nobody needs any more. If it meets damage while it reads the old one, it panics, at
// once or when the store is closed. It does not if the new file cannot be made: so that fails unless the old one is whole.

// anew is the files that are being written anew.
type anew struct {
	mu    sync.Mutex
	files map[int]string // by job
}

func (a *anew) begin(job int, file string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.files == nil {
		a.files = map[int]string{}
	}
	a.files[job] = file
}

func (a *anew) end(job int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.files, job)
}

// listen hears which files are written anew, and has it end with the first that cannot be: Pebble would try again at once, and for ever.
func (d *disk) listen(l *pebble.EventListener, say func(format string, args ...any)) {
	l.BlobFileRewriteBegin = func(info pebble.BlobFileRewriteInfo) {
		d.anew.begin(info.JobID, d.PathJoin(d.dir, info.Input.DiskFileNum.String()+blobEnding))
	}
	l.BlobFileRewriteEnd = func(info pebble.BlobFileRewriteInfo) {
		d.anew.end(info.JobID)
		if info.Err != nil && !errors.Is(info.Err, pebble.ErrCancelledCompaction) && !d.blobs.damaged.Swap(true) {
			say("a file cannot be written anew, and until the next start none is, so that more of the disk is used: %v", info.Err)
		}
	}
}

// mayCreate gives an error for a new blob if the file that it is to stand for is damaged. Which of them that is nobody says: they are few.
func (d *disk) mayCreate(name string) error {
	if !strings.HasSuffix(name, blobEnding) || !writesAnew() {
		return nil
	}
	d.anew.mu.Lock()
	var files []string
	for _, file := range d.anew.files {
		files = append(files, file)
	}
	d.anew.mu.Unlock()
	for _, file := range files {
		if err := d.readBlob(file); err != nil {
			return err
		}
	}
	return nil
}

// writesAnew reports whether it is called where Pebble writes a blob anew, and not a new one.
func writesAnew() bool {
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
	starts, err := startsOf(f)
	var p []byte
	for i := 0; err == nil && i < len(starts)-1; i++ {
		size := int(starts[i+1] - starts[i])
		p = slices.Grow(p[:0], size)[:size]
		_, err = f.ReadAt(p, starts[i])
	}
	return errors.Join(err, f.Close())
}

// startsOf returns where each block of a blob begins, and where the last one ends. The index is a block of columns, of which the second
// says that.
func startsOf(f sstable.ReadableFile) (list []int64, err error) {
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
