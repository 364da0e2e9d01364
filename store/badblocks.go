package store

import (
	"fmt"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// badBlocks are the blocks of tables whose checksums were wrong. Each time that Pebble reads one it searches for the flipped bit, which takes
// seconds in a large block. So from the second time on the read fails at once, with the same error.
type badBlocks struct{ errors sync.Map }

// blockPlace is where a block lies, without its trailer.
type blockPlace struct {
	file           string
	offset, length int64
}

// note remembers the block that an error about a file names, if it is about a checksum.
func (b *badBlocks) note(file string, damage error) {
	text, at := damage.Error(), blockPlace{file: file}
	if _, err := fmt.Sscanf(text[max(strings.LastIndex(text, "block "), 0):], "block %d/%d: crc32c checksum", &at.offset, &at.length); err == nil {
		b.errors.Store(at, damage)
	}
}

// tableFile is a table of which no bad block is read twice.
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
