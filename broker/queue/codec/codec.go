// Package codec encodes single fields in commands and snapshots. Integers are little-endian; strings, lists and maps have a 4-byte length
// prefix. It uses no reflection.
//
//  1. A type lists its fields once, in a function that passes their addresses to a Codec in encoding order.
//  2. Called with a Writer, that function appends the fields and changes none; called with a Reader, it fills them.
//  3. After reading, the caller checks Codec.Bad once, at the end.
package codec

import (
	"encoding/binary"
	"maps"
	"slices"
)

// Codec writes fields, or reads them.
type Codec struct {
	Data    []byte   // what was written, or is still to be read
	More    [][]byte // to be read behind Data. The codec lets go of each piece that it has read
	Reading bool
	Bad     bool // set permanently once input was truncated or invalid; the decoded values are then unusable

	// Spill, if set, is lent Data whenever Put or Bytes find it at SpillBytes or more. Data then begins anew.
	Spill func([]byte)
}

// SpillBytes is how many bytes a writer with Codec.Spill buffers.
const SpillBytes = 256 << 10

// Writer appends to dst.
func Writer(dst []byte) *Codec { return &Codec{Data: dst} }

// Reader takes fields off the front of data.
func Reader(data []byte) *Codec { return &Codec{Data: data, Reading: true} }

// Require marks the input as bad unless sound is true.
func (c *Codec) Require(sound bool) { c.Bad = c.Bad || !sound }

// Take reads n bytes, which are borrowed; nil if there are fewer.
func (c *Codec) Take(n int) []byte {
	if c.Bad || n < 0 || len(c.Data) < n {
		return c.takeAcross(n)
	}
	b := c.Data[:n:n]
	c.Data = c.Data[n:]
	return b
}

// takeAcross is Take for bytes that reach into further pieces.
func (c *Codec) takeAcross(n int) []byte {
	if c.Require(n >= 0 && n <= c.Left()); c.Bad {
		return nil
	}
	b := append(make([]byte, 0, n), c.Data...)
	for len(b) < n {
		piece := c.More[0]
		c.More[0], c.More = nil, c.More[1:]
		used := min(n-len(b), len(piece))
		b, c.Data = append(b, piece[:used]...), piece[used:]
	}
	return b
}

// Left returns how many bytes are still to be read.
func (c *Codec) Left() int {
	n := len(c.Data)
	for _, piece := range c.More {
		n += len(piece)
	}
	return n
}

// Put writes bytes without a length.
func (c *Codec) Put(data []byte) {
	if c.Data = append(c.Data, data...); c.Spill != nil && len(c.Data) >= SpillBytes {
		c.Spill(c.Data)
		c.Data = c.Data[:0]
	}
}

// Int8 codes an integer in one byte.
func (c *Codec) Int8[T ~uint8](v *T) {
	if !c.Reading {
		c.Data = append(c.Data, byte(*v))
	} else if b := c.Take(1); b != nil {
		*v = T(b[0])
	}
}

// Int16 codes an integer in 2 bytes.
func (c *Codec) Int16(v *uint16) {
	if !c.Reading {
		c.Data = binary.LittleEndian.AppendUint16(c.Data, *v)
	} else if b := c.Take(2); b != nil {
		*v = binary.LittleEndian.Uint16(b)
	}
}

// Int32 codes integers that are not negative in 4 bytes each.
func (c *Codec) Int32[T ~uint32 | ~int](values ...*T) {
	for _, v := range values {
		if !c.Reading {
			c.Data = binary.LittleEndian.AppendUint32(c.Data, uint32(*v))
		} else if b := c.Take(4); b != nil {
			*v = T(binary.LittleEndian.Uint32(b))
			c.Require(*v >= 0) // an int may have 32 bits
		}
	}
}

// Int64 codes integers in 8 bytes each.
func (c *Codec) Int64[T ~uint64 | ~int64](values ...*T) {
	for _, v := range values {
		if !c.Reading {
			c.Data = binary.LittleEndian.AppendUint64(c.Data, uint64(*v))
		} else if b := c.Take(8); b != nil {
			*v = T(binary.LittleEndian.Uint64(b))
		}
	}
}

// Bool codes booleans in one byte each. Whatever is not 0 is read as true.
func (c *Codec) Bool(values ...*bool) {
	for _, v := range values {
		var b uint8
		if *v {
			b = 1
		}
		if c.Int8(&b); c.Reading {
			*v = b != 0
		}
	}
}

// Count codes a length. When writing it returns n; when reading it returns the decoded length, or 0 on failure.
func (c *Codec) Count(n int) int {
	if c.Int32(&n); c.Reading && c.Bad {
		return 0
	}
	return n
}

// String codes strings.
func (c *Codec) String(values ...*string) {
	for _, v := range values {
		if n := c.Count(len(*v)); c.Reading {
			*v = string(c.Take(n))
		} else {
			c.Data = append(c.Data, *v...)
		}
	}
}

// Bytes codes bytes like a string. What is read is a copy, nil if it is empty.
func (c *Codec) Bytes(v *[]byte) {
	if n := c.Count(len(*v)); c.Reading {
		*v = append([]byte(nil), c.Take(n)...)
	} else {
		c.Put(*v)
	}
}

// List codes a list, which must be empty before it is read. It grows item by item, so a corrupt count allocates nothing.
func (c *Codec) List[T any](list *[]T, item func(*T)) {
	for i := range c.Count(len(*list)) {
		if c.Reading {
			if c.Bad {
				return
			}
			var zero T
			*list = append(*list, zero)
		}
		item(&(*list)[i])
	}
}

// Map codes a map in key order. A nil map stays nil if there is nothing to read into it.
func (c *Codec) Map[M ~map[K]V, K comparable, V any](m *M, order func(a, b K) int, pair func(*K, *V)) {
	n := c.Count(len(*m))
	if n == 0 {
		return // the common case: most maps of most queues are empty
	}
	var key K
	var value, zero V
	if !c.Reading {
		for _, key = range slices.SortedFunc(maps.Keys(*m), order) {
			value = (*m)[key]
			pair(&key, &value)
		}
		return
	}
	for *m = (M{}); n > 0 && !c.Bad; n-- {
		value = zero
		pair(&key, &value)
		(*m)[key] = value
	}
}

// Optional codes whether a pointer is set, and then what it points to.
func (c *Codec) Optional[T any](p **T, fields func(*T)) {
	set := *p != nil
	if c.Bool(&set); set {
		fields(Made(p))
	}
}

// Made returns *p, after allocating it if it is nil, as it is before decoding.
func Made[T any](p **T) *T {
	if *p == nil {
		*p = new(T)
	}
	return *p
}
