// Package scratch lends memory for bytes that are needed for a moment: an entry until raft has copied it, frames until they are written.
// Fresh memory has to be cleared, paged in and collected, which costs more than the copy that it is for. Buffers that are not reused are
// garbage collected.
package scratch

import (
	"math/bits"
	"sync"
)

// Size classes double from least to Most, and have some slack: bodies tend to be powers of two, and come with a header.
const (
	least   = 4 << 10
	classes = 13
	slack   = 16 // 1/slack is added to each size
)

// Most is the largest size that is lent: a body of 16 MiB, which is the default limit, with its header.
const Most = (least + least/slack) << (classes - 1)

var (
	pools [classes]sync.Pool // of *[]byte, with memory
	boxes sync.Pool          // of *[]byte, without memory: so Put allocates nothing
)

func capacity(class int) int { return (least + least/slack) << class }

// classOf returns the smallest class that holds size bytes; classes or more if none does.
func classOf(size int) int { return bits.Len(uint(max(size-1, 0) / capacity(0))) }

// Get returns an empty slice with a capacity of at least size. The bytes beyond its length are left over from an earlier user.
func Get(size int) []byte {
	class := classOf(size)
	if class >= classes {
		return make([]byte, 0, size)
	}
	box, found := pools[class].Get().(*[]byte)
	if !found {
		return make([]byte, 0, capacity(class))
	}
	memory := *box
	*box = nil
	boxes.Put(box)
	return memory
}

// Put takes back memory of which no part is used any more. It ignores memory with a capacity that Get does not return.
func Put(memory []byte) {
	class := classOf(cap(memory))
	if class >= classes || cap(memory) != capacity(class) {
		return
	}
	box, found := boxes.Get().(*[]byte)
	if !found {
		box = new([]byte)
	}
	*box = memory[:0]
	pools[class].Put(box)
}

// Grow returns data with capacity for n more bytes. If it has to move the data, it takes the old memory back.
func Grow(data []byte, n int) []byte {
	if n <= cap(data)-len(data) {
		return data
	}
	grown := append(Get(len(data)+n), data...)
	Put(data)
	return grown
}
