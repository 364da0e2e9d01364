// Package values owns the value log: the files that hold long entries outside Pebble, so that their bytes are written once. It knows nothing
// of keys, nor of which values are still needed.
//
//  1. Log.Append gives a value its Ref, and has it written in the background.
//  2. Log.Sync returns when all appended values are on the disk. Only then may their Refs reach the disk.
//  3. Log.Read reads a value by its Ref, and checks it. Log.ReadPart does so for some of its bytes.
//  4. Log.Remove drops a file, and Log.Pack the dead values of one. A Ref stays valid for as long as its value is kept.
//
// A file is called NUMBER.values, and is nothing but its values, one after another. One that was packed is called
// NUMBER-TIMES-BYTES.values, and ends with a table: see pack.go. Its name has its size, so that a cut is found without a read.
package values

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// Ending is what the names of the files end with.
	Ending = ".values"
	// Category is the write category of the files that are appended to.
	Category vfs.DiskWriteCategory = "values"
	// unfinished follows the name of a packed file until it is complete.
	unfinished = ".tmp"
)

// Name matches the names of the log's files.
var Name = regexp.MustCompile(`^(\d{6,18})(?:-(\d{1,9})(?:-(\d{1,18}))?)?\.values(\.tmp)?$`)

// ErrUnreadable is returned, wrapped, for a value that is not where its Ref says: it was dropped, or its file is damaged.
var ErrUnreadable = errors.New("a value cannot be read")

// Ref says where a value is.
type Ref struct {
	File                uint64
	Offset, Length, Sum uint32 // Sum is the value's CRC-32C
}

// RefSize is the size of an encoded Ref: its fields in order, little endian.
const RefSize = 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the Sum of a value.
func Checksum(value []byte) uint32 { return crc32.Checksum(value, castagnoli) }

// Put encodes the Ref into the first RefSize bytes of dst.
func (r Ref) Put(dst []byte) {
	binary.LittleEndian.PutUint64(dst, r.File)
	binary.LittleEndian.PutUint32(dst[8:], r.Offset)
	binary.LittleEndian.PutUint32(dst[12:], r.Length)
	binary.LittleEndian.PutUint32(dst[16:], r.Sum)
}

// ParseRef undoes Put.
func ParseRef(src []byte) Ref {
	le := binary.LittleEndian
	return Ref{File: le.Uint64(src), Offset: le.Uint32(src[8:]), Length: le.Uint32(src[12:]), Sum: le.Uint32(src[16:])}
}

// End returns the offset behind the value.
func (r Ref) End() int64 { return int64(r.Offset) + int64(r.Length) }

// Options configure Open.
type Options struct {
	FS  vfs.FS
	Dir string
	// FileBytes is the size at which a file is full. Its last value may reach beyond that.
	FileBytes int64
	// IdleFiles is how many files stay open between reads. Beyond it the least recently used is closed.
	IdleFiles int
	// Salvage is for a log that is only read. Open then accepts a file whose size cannot be had, and Read reports what is wrong with it.
	Salvage bool
}

// Log is an open value log. It is safe for concurrent use, but Pack, Remove and Purge must not run beside each other.
type Log struct {
	Options
	appended, synced atomic.Uint64 // count of writes
	bytes            atomic.Int64  // appended since Open
	syncing          sync.Mutex    // one Sync at a time
	writer           sync.WaitGroup

	mu      sync.Mutex // guards what follows, and the files
	changed sync.Cond  // the queue, err or closed
	files   map[uint64]*file
	next    uint64 // number of the next file
	head    *file  // is appended to; nil: the next value begins a file
	headEnd int64
	queue   []write   // the first may be under way
	queued  int64     // bytes
	written uint64    // count of writes
	outputs []*output // open for writing, oldest first
	idle    []*input  // open for reading and unused, oldest first
	retired []*file   // to be removed or reused
	spares  []*file
	err     error // of a write; nothing is written after it
	closed  bool
}

// file is a file of the log.
type file struct {
	number, packings uint64
	name             string
	size             int64 // on the disk, once its writes are done
	packedSize       int64 // as its name says
	users            int   // who read or copy it
	reusable         bool  // it was written since Open, and no other directory has a link to it
}

// Open looks at the log's files in a directory. It changes nothing, and starts no goroutine before the first Append.
func Open(o Options) (*Log, error) {
	l := &Log{Options: o, files: map[uint64]*file{}, next: 1}
	l.changed.L = &l.mu
	names, err := o.FS.List(o.Dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if part := Name.FindStringSubmatch(name); part != nil {
			f := &file{name: name}
			f.number, _ = strconv.ParseUint(part[1], 10, 64) // Name admits only numbers that fit
			f.packings, _ = strconv.ParseUint(part[2], 10, 64)
			f.packedSize, _ = strconv.ParseInt(part[3], 10, 64)
			if info, err := o.FS.Stat(l.path(f)); err == nil {
				f.size = info.Size()
			} else if o.Salvage {
				f.size = math.MaxUint32 // not short, as far as is known
			} else {
				return nil, err
			}
			l.found(f, part[4] == "")
		}
	}
	return l, nil
}

// found adds a file of the directory. A crash during Pack leaves two with one number: the newer one counts, if it is complete.
func (l *Log) found(f *file, complete bool) {
	l.next = max(l.next, f.number+1)
	if other := l.files[f.number]; complete && (other == nil || other.packings < f.packings) {
		l.files[f.number], f = f, other
	}
	if f != nil {
		l.retired = append(l.retired, f)
	}
}

func newFile(number uint64) *file {
	return &file{number: number, name: fmt.Sprintf("%06d%s", number, Ending)}
}

func (l *Log) path(f *file) string { return l.FS.PathJoin(l.Dir, f.name) }

// unreadable returns an ErrUnreadable that names the file.
func (l *Log) unreadable(f *file, what string, values ...any) error {
	return fmt.Errorf("file %s: %w: %s", l.path(f), ErrUnreadable, fmt.Sprintf(what, values...))
}

// Expect says that a file was written up to end, and returns ErrUnreadable if it is missing or shorter, or shorter than packing left
// it. A missing file keeps its number, so that it can be put back. Call it before the first Append.
func (l *Log) Expect(number uint64, end int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.files[number]
	if f == nil {
		f = newFile(number)
		l.files[number], l.next = f, max(l.next, number+1)
		return l.unreadable(f, "it is missing")
	}
	if f.packings > 0 {
		end = f.packedSize
	}
	if f.size < end {
		return l.unreadable(f, "it has %d bytes, and had %d when it was written", f.size, end)
	}
	return nil
}

// Files returns the numbers of the files, in order.
func (l *Log) Files() []uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.files))
}

// Size returns the bytes of a file on the disk.
func (l *Log) Size(number uint64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f := l.files[number]; f != nil {
		return f.size
	}
	return 0
}

// Appended returns the bytes of all values since Open.
func (l *Log) Appended() int64 { return l.bytes.Load() }

// Queued returns the bytes that wait to be written.
func (l *Log) Queued() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.queued
}

// DiskBytes returns the size of all files, spare ones included.
func (l *Log) DiskBytes() (bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.files {
		bytes += f.size
	}
	for _, f := range slices.Concat(l.retired, l.spares) {
		bytes += f.size
	}
	return bytes
}

// Close writes and syncs what was appended, and closes all files. No other call may be under way, or follow.
func (l *Log) Close() error {
	err := l.Sync()
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.changed.Broadcast()
	l.writer.Wait()
	for _, out := range l.outputs {
		err = errors.Join(err, out.Close())
	}
	for _, in := range l.idle {
		err = errors.Join(err, in.Close())
	}
	return err
}

func (l *Log) syncDir() error {
	dir, err := l.FS.OpenDir(l.Dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// unlink removes a file that is not needed. If that fails, the store's FS logs it, and the file is found again after the next Open.
func (l *Log) unlink(path string) { _ = l.FS.Remove(path) }
