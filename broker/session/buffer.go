package session

import (
	"io"

	"github.com/warrenmq/warren/broker/limits"
)

// buffer holds the bytes that were read but not yet handled. It grows while reads fill it, and shrinks when they use little of it.
type buffer struct {
	data  []byte
	r, w  int
	small int          // consecutive reads that used little of it
	pool  *limits.Pool // shared by all buffers
}

const (
	bufferFirst = 512 // initial size, until it first fills: enough for an idle connection
	bufferMin   = 4 << 10
	bufferMax   = 256 << 10
	bufferSmall = 64 // small reads after which an oversized buffer shrinks
)

// bytes returns the unhandled bytes, borrowed until the next fill.
func (b *buffer) bytes() []byte { return b.data[b.r:b.w] }

func (b *buffer) skip(n int) { b.r += n }

// oversized reports whether the buffer is larger than a quiet connection needs.
func (b *buffer) oversized() bool { return len(b.data) > bufferMin }

// fill reads once.
func (b *buffer) fill(from io.Reader) error {
	b.makeRoom()
	n, err := from.Read(b.data[b.w:])
	b.w += n
	if n > 0 {
		b.note(n)
		return nil
	}
	if err == nil {
		return io.ErrNoProgress
	}
	return err
}

// makeRoom moves the unhandled bytes to the front and ensures that there is free space to read into.
func (b *buffer) makeRoom() {
	left := b.w - b.r
	switch {
	case b.data == nil:
		b.resize(bufferFirst)
	case b.w == len(b.data) && len(b.data) < bufferMin:
		b.resize(bufferMin)
	case left == len(b.data): // one frame is larger than the buffer
		b.resize(2 * len(b.data))
	case left == 0 && b.small >= bufferSmall && b.oversized():
		b.resize(len(b.data) / 2)
	case b.r > 0:
		copy(b.data, b.data[b.r:b.w])
		b.r, b.w = 0, left
	}
}

func (b *buffer) resize(size int) {
	b.pool.Add(size - len(b.data))
	grown := make([]byte, size)
	left := copy(grown, b.data[b.r:b.w])
	b.data, b.r, b.w, b.small = grown, 0, left, 0
}

// drop releases the memory.
func (b *buffer) drop() {
	b.pool.Add(-len(b.data))
	b.data, b.r, b.w = nil, 0, 0
}

// note adapts the buffer size after a read of n bytes. When many clients send at high rates, each gets a smaller buffer, and hence smaller batches.
func (b *buffer) note(n int) {
	switch {
	case b.w == len(b.data) && len(b.data) < bufferMax && b.r == 0 && n > len(b.data)/2 && 2*len(b.data) <= b.pool.Left():
		b.resize(max(2*len(b.data), bufferMin))
	case n < len(b.data)/8:
		b.small++
	default:
		b.small = 0
	}
}
