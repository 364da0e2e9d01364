package store

import (
	"errors"
	"io"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/scratch"
)

const (
	// logCategory is Pebble's write category for the files of its write-ahead log.
	logCategory vfs.DiskWriteCategory = "pebble-wal"
	// logBlock is the alignment of offsets, lengths and addresses that direct I/O requires.
	logBlock = 4 << 10
	// logBuffer is the maximum size of one write.
	logBuffer = 2 << 20
	// logAhead is how many zeros follow a write that grows the file, and logShort the longest write that gets them. Behind longer ones
	// they would spare too few syncs to pay for writing everything twice.
	logAhead = 128 << 10
	logShort = 32 << 10
	// logTrailer is the size of what Pebble ends a file with, even one without records.
	logTrailer = 11
)

// logFile is the current file of the write-ahead log. It buffers the writes between two syncs, and writes them with direct I/O: the log is
// read only after a crash, so the page cache would cost a copy and a write-back, and gain nothing.
//
// Direct I/O writes whole blocks. The last one is padded with zeros, which Pebble reads as the end of the log, and is rewritten by the next
// flush. If the file system has no direct I/O, the same bytes go through the page cache.
//
// A sync that follows a write to a new block has to commit the file system's journal too, which takes several times as long. Preallocation
// does not prevent that: the block must have been written. So the file grows in steps, by further zeros.
//
// owner: Pebble's log writer, except for name, place, began, before, end and lost
type logFile struct {
	vfs.File
	disk   *disk
	name   string
	number uint64 // set before the first write
	place  openedPath
	began  time.Time
	before int64        // bytes that the value log had got by then
	end    atomic.Int64 // the file has all bytes of the log up to here
	lost   atomic.Bool  // the file was removed or truncated from outside
	memory []byte       // backs buffer; borrowed
	buffer []byte       // the log from offset on
	offset int64
	size   int64 // of the file
	direct bool
}

func newLogFile(f vfs.File, name string, d *disk) *logFile {
	memory := scratch.Get(logBuffer + logBlock)
	log := &logFile{
		File: f, disk: d, name: name, began: d.now(), before: d.values.Appended(),
		memory: memory, buffer: aligned(memory, logBuffer), direct: setDirect(f.Fd(), true),
	}
	if info, err := f.Stat(); err == nil { // otherwise a reused file gets zeros that it does not need
		log.size = info.Size()
	}
	return log
}

// aligned returns an empty slice of memory with capacity size, at an address that is a multiple of logBlock.
func aligned(memory []byte, size int) []byte {
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(memory))) % logBlock) //nolint:gosec // the address is only looked at
	return memory[skip : skip : skip+size]
}

// Write implements io.Writer.
func (f *logFile) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), cap(f.buffer)-len(f.buffer))
		f.buffer, rest = append(f.buffer, rest[:n]...), rest[n:]
		if len(f.buffer) < cap(f.buffer) {
			break
		}
		if err := f.flush(); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// flush writes the buffered bytes, and keeps the last, partial block in the buffer. The values that they refer to go to the disk first.
func (f *logFile) flush() error {
	length := len(f.buffer)
	end := f.offset + int64(length)
	if end == f.end.Load() {
		return nil
	}
	if err := f.disk.values.Sync(); err != nil {
		return err
	}
	f.detectLoss()
	blocks := (length + logBlock - 1) / logBlock * logBlock
	zeros := f.zerosAhead(blocks)
	err := f.writeBlocks(blocks + zeros)
	if zeros > 0 && errors.Is(err, syscall.ENOSPC) {
		err = f.writeBlocks(blocks)
	}
	if err != nil {
		return err
	}
	f.end.Store(end)
	if whole := length - length%logBlock; whole > 0 {
		f.buffer, f.offset = append(f.buffer[:0], f.buffer[whole:]...), f.offset+int64(whole)
	}
	return nil
}

// zerosAhead returns how many zeros are to follow a write of this many bytes. They at most double a short file.
func (f *logFile) zerosAhead(bytes int) int {
	if bytes > logShort || f.offset+int64(bytes) <= f.size {
		return 0
	}
	return int(min(f.offset, logAhead))
}

// writeBlocks writes the buffer, padded with zeros to this many bytes. It falls back to buffered I/O if the disk rejects direct I/O, as one
// with larger sectors does.
func (f *logFile) writeBlocks(bytes int) error {
	blocks := f.buffer[:bytes]
	clear(blocks[len(f.buffer):])
	_, err := f.WriteAt(blocks, f.offset)
	if f.direct && errors.Is(err, syscall.EINVAL) && setDirect(f.Fd(), false) {
		f.direct = false
		_, err = f.WriteAt(blocks, f.offset)
	}
	if err == nil {
		f.size = max(f.size, f.offset+int64(bytes))
	}
	return err
}

// Sync implements vfs.File.
func (f *logFile) Sync() error { return f.flushThen(f.File.Sync) }

// SyncData implements vfs.File.
func (f *logFile) SyncData() error { return f.flushThen(f.File.SyncData) }

// SyncTo implements vfs.File.
func (f *logFile) SyncTo(int64) (full bool, err error) { return true, f.SyncData() }

// Close implements vfs.File.
func (f *logFile) Close() error {
	err := errors.Join(f.flush(), f.File.Close())
	scratch.Put(f.memory)
	f.memory, f.buffer, f.offset = nil, nil, f.end.Load()
	return err
}

func (f *logFile) flushThen(sync func() error) error {
	if err := f.flush(); err != nil {
		return err
	}
	began := f.disk.now()
	err := sync()
	f.disk.syncTime.note(f.disk.now().Sub(began))
	if err == nil && f.end.Load() > logTrailer {
		f.disk.recorded.Store(f.number)
	}
	return err
}

// soFar limits a reader that copies the growing log to the log's current end. Beyond it are zeros or stale bytes, possibly followed by
// newer records by the time they are read, which would look like damage.
func (f *logFile) soFar(opened vfs.File) vfs.File {
	return &cutFile{File: opened, rest: io.LimitReader(opened, f.end.Load())}
}
