package peers

import "encoding/binary"

// Messages between nodes consist of numbers as varints, and length-prefixed strings.

// AppendNumbers appends numbers.
func AppendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// AppendBytes appends a string with its length.
func AppendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// Reader decodes values from the front of Data. Bad is set permanently once the data is truncated.
type Reader struct {
	Data []byte
	Bad  bool
}

// Number reads a number.
func (r *Reader) Number() uint64 {
	n, size := binary.Uvarint(r.Data)
	if size <= 0 {
		r.Bad, r.Data = true, nil
		return 0
	}
	r.Data = r.Data[size:]
	return n
}

// Count reads the number of items that follow, each of at least least bytes.
func (r *Reader) Count(least int) int {
	n := r.Number()
	if n > uint64(len(r.Data)/least) {
		r.Bad = true
		return 0
	}
	return int(n)
}

// Byte reads a byte.
func (r *Reader) Byte() byte {
	if len(r.Data) == 0 {
		r.Bad = true
		return 0
	}
	b := r.Data[0]
	r.Data = r.Data[1:]
	return b
}

// Bytes reads a string. It is borrowed from Data.
func (r *Reader) Bytes() []byte {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	b := r.Data[:n:n]
	r.Data = r.Data[n:]
	return b
}
