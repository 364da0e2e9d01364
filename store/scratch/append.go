package scratch

import (
	"bytes"
	"slices"
)

const (
	// uncachedFrom is the size from which Go copies past the processor's caches on many machines. That slows the copy and the next reader.
	uncachedFrom = 1 << 20
	// piece is how much of such a copy is made at once.
	piece = 256 << 10
	// Page is the unit in which Go allocates large slices.
	Page = 8 << 10
)

var zeros [Page]byte

// Append is the built-in append, but faster for a megabyte or more. dst and more must not overlap.
func Append(dst, more []byte) []byte {
	if len(more) < uncachedFrom {
		return append(dst, more...)
	}
	return appendPieces(dst, more)
}

func appendPieces(dst, more []byte) []byte {
	length, pieces := len(dst)+len(more), slices.Chunk(more, piece)
	switch {
	case length <= cap(dst):
		for p := range pieces {
			dst = append(dst, p...)
		}
		return dst
	case length > 2*cap(dst): // append would allocate as much. Join, unlike make, does not clear the memory first
		all := slices.AppendSeq([][]byte{dst}, pieces)
		return bytes.Join(append(all, zeros[:-length&(Page-1)]), nil)[:length]
	}
	return append(dst, more...)
}
