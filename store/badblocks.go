package store

import (
	"fmt"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// badBlocks remembers table blocks with wrong checksums. Each time Pebble reads one it searches for a flipped bit, which takes seconds in a
// large block. So repeated reads fail immediately, with the same error.
type badBlocks struct{ errors sync.Map }

// blockPlace is the location of a block, without its trailer.
type blockPlace struct {
	file           string
	offset, length int64
}

// note records the block that an error names, if it is a checksum error.
func (b *badBlocks) note(file string, damage error) {
	text, at := damage.Error(), blockPlace{file: file}
	if _, err := fmt.Sscanf(text[max(strings.LastIndex(text, "block "), 0):], "block %d/%d: crc32c checksum", &at.offset, &at.length); err == nil {
		b.errors.Store(at, damage)
	}
}

// tableFile is a table file that never reads a bad block twice.
type tableFile struct {
	vfs.File
	name string
	bad  *badBlocks
}

// ReadAt implements io.ReaderAt.
func (f *tableFile) ReadAt(p []byte, at int64) (int, error) {
	if damage, bad := f.bad.errors.Load(blockPlace{f.name, at, int64(len(p) - block.TrailerLen)}); bad {
		return 0, damage.(error)
	}
	return f.File.ReadAt(p, at)
}
