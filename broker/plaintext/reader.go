package plaintext

import (
	"bufio"
	"encoding/binary"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// Reader strips a byte order mark and converts UTF-16 to UTF-8. It blocks until the first bytes arrive.
func Reader(from io.Reader) io.Reader {
	r := bufio.NewReader(&final{from: from})
	switch {
	case skip(r, "\xff\xfe"):
		return &wide{from: r, order: binary.LittleEndian}
	case skip(r, "\xfe\xff"):
		return &wide{from: r, order: binary.BigEndian}
	}
	skip(r, "\xef\xbb\xbf")
	return r
}

// final repeats a reader's first error, which a look ahead would lose: a terminal, or a request's body that is cut off, reports it once.
type final struct {
	from io.Reader
	err  error
}

// Read implements io.Reader.
func (f *final) Read(b []byte) (n int, err error) {
	if f.err == nil {
		n, f.err = f.from.Read(b)
	}
	return n, f.err
}

// skip consumes a mark if it is present. It reads no further ahead than necessary, since the input may be interactive.
func skip(r *bufio.Reader, mark string) bool {
	for n := 1; n <= len(mark); n++ {
		if head, _ := r.Peek(n); string(head) != mark[:n] {
			return false
		}
	}
	_, _ = r.Discard(len(mark)) // already peeked
	return true
}

// wide reads UTF-16 as UTF-8. Half a unit at the end is dropped.
type wide struct {
	from  *bufio.Reader
	order binary.ByteOrder
	ready []byte
}

// Read implements io.Reader.
func (w *wide) Read(b []byte) (int, error) {
	for len(w.ready) == 0 || len(w.ready) < len(b) && w.from.Buffered() >= 4 {
		r, err := w.next()
		if err != nil {
			return 0, err
		}
		w.ready = utf8.AppendRune(w.ready, r)
	}
	n := copy(b, w.ready)
	w.ready = w.ready[n:]
	return n, nil
}

// next reads a character of one unit or of two. Half a pair becomes the replacement character.
func (w *wide) next() (rune, error) {
	units, err := w.from.Peek(2)
	if err != nil {
		return 0, err
	}
	r, size := rune(w.order.Uint16(units)), 2
	if utf16.IsSurrogate(r) {
		if units, err = w.from.Peek(4); err == nil {
			if r = utf16.DecodeRune(r, rune(w.order.Uint16(units[2:]))); r != utf8.RuneError {
				size = 4
			}
		}
	}
	_, err = w.from.Discard(size)
	return r, err
}
