package values

import (
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// input is a file that is open for reading. It has one user at a time.
type input struct {
	vfs.File
	of    *file
	table []stretch // of a packed file
}

// Read reads a value into dst, which has its length.
func (l *Log) Read(ref Ref, dst []byte) error { return l.readChecked(ref, 0, dst, 0, ref.Sum) }

// readChecked fills dst from an offset within a value. The value's checksum is before up to there, and after up to the end of dst.
func (l *Log) readChecked(ref Ref, offset int64, dst []byte, before, after uint32) error {
	if err := l.awaitValue(ref); err != nil {
		return err
	}
	return l.withInput(ref.File, func(in *input) error {
		at, err := l.readValue(in, ref, offset, dst)
		if err != nil {
			return err
		}
		if sum := crc32.Update(before, castagnoli, dst); sum != after {
			return l.unreadable(in.of, "the checksum of %d bytes at offset %d is %x, and should be %x", len(dst), at, sum, after)
		}
		return nil
	})
}

// awaitValue waits while a value is still to be written.
func (l *Log) awaitValue(ref Ref) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) > 0 {
		if w := &l.queue[0]; w.file.number > ref.File || w.file.number == ref.File && w.offset >= ref.End() {
			break
		}
		if l.err != nil {
			return l.err
		}
		l.changed.Wait()
	}
	return nil
}

// readValue reads from an offset within a value without checking it, and returns that position in the file.
func (l *Log) readValue(in *input, ref Ref, offset int64, dst []byte) (at int64, err error) {
	at, kept := in.position(ref)
	if !kept {
		return 0, l.unreadable(in.of, "the value from offset %d was left out when the file was packed", ref.Offset)
	}
	return at + offset, l.readAt(in, dst, at+offset)
}

func (l *Log) readAt(in *input, dst []byte, at int64) error {
	n, err := in.ReadAt(dst, at)
	switch {
	case n == len(dst):
		return nil
	case errors.Is(err, io.EOF):
		return l.unreadable(in.of, "the file ends within the %d bytes at offset %d", len(dst), at)
	}
	return err
}

// withInput calls use with an open file, which is neither removed nor reused meanwhile.
func (l *Log) withInput(number uint64, use func(*input) error) (err error) {
	f, in := l.acquire(number)
	if f == nil {
		return l.unreadable(newFile(number), "it is missing")
	}
	if in == nil {
		in, err = l.openInput(f)
	}
	if err == nil {
		err = use(in)
	}
	if err != nil && in != nil { // the file may be replaced by an intact one
		_, in = in.Close(), nil // it was only read
	}
	l.release(f, in)
	return err
}

// acquire adds a user to a file, and hands over an idle input of it if there is one. f is nil if there is no such file.
func (l *Log) acquire(number uint64) (f *file, in *input) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f = l.files[number]; f == nil {
		return nil, nil
	}
	f.users++
	if i := slices.IndexFunc(l.idle, func(in *input) bool { return in.of == f }); i >= 0 {
		in = l.idle[i]
		l.idle = slices.Delete(l.idle, i, i+1)
	}
	return f, in
}

// release undoes acquire. in may be nil.
func (l *Log) release(f *file, in *input) {
	var oldest *input
	l.mu.Lock()
	if f.users--; in != nil {
		l.idle = append(l.idle, in)
	}
	if len(l.idle) > l.IdleFiles {
		oldest = l.idle[0]
		l.idle = slices.Delete(l.idle, 0, 1)
	}
	l.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close() // it was only read
	}
}

func (l *Log) openInput(f *file) (*input, error) {
	opened, err := l.FS.Open(l.path(f))
	if errors.Is(err, os.ErrNotExist) {
		return nil, l.unreadable(f, "it is missing")
	}
	if err != nil {
		return nil, err
	}
	in := &input{File: opened, of: f}
	if f.packings > 0 {
		err = l.readTable(in)
	}
	return in, err
}
