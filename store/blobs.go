package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// blobs are the files with values that lie apart from their keys, as Pebble sees them.
//
// Pebble panics when it reports that such a file is missing or damaged: it only knows how to report tables. So it never finds out. What
// is missing is in the list of files nevertheless, and opening it is an error like any other; what is read is checked here first.
// Either error is ErrDamaged, and stands for the values in the file, or in the block.
type blobs struct {
	missing []string    // that the manifest names
	damaged atomic.Bool // something is: Pebble is not to write these files anew, it would try for ever
	told    func(error) // hears of damage
}

const blobEnding = ".blob"

// lookFor notes which blobs are missing.
func (b *blobs) lookFor(fs vfs.FS, dir string, known live) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	missing := maps.Clone(known.blobs)
	for _, name := range names {
		delete(missing, name)
	}
	b.missing = slices.Collect(maps.Keys(missing))
	return nil
}

func (b *blobs) damage(name, what string, values ...any) error {
	b.damaged.Store(true)
	err := fmt.Errorf("%w: file %s: "+what, append([]any{ErrDamaged, name}, values...)...)
	b.told(err)
	return err
}

// List implements vfs.FS.
func (d *disk) List(dir string) ([]string, error) {
	names, err := d.FS.List(dir)
	if err == nil && dir == d.dir {
		names = append(names, d.blobs.missing...)
	}
	return names, err
}

// Open implements vfs.FS.
func (d *disk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.retries.open(d.FS, name, opts...)
	if err == nil && strings.HasSuffix(name, ".sst") {
		return &tableFile{File: f, name: name, bad: &d.bad}, nil
	}
	if log := d.log.Load(); err == nil && log != nil && log.name == name {
		return log.soFar(f), nil
	}
	if !strings.HasSuffix(name, blobEnding) {
		return f, err
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil, d.blobs.damage(name, "it is missing")
	}
	if err != nil {
		return nil, err
	}
	b := &blobFile{File: f, name: name, blobs: &d.blobs}
	if err := b.readEnd(); err != nil {
		return nil, errors.Join(d.blobs.damage(name, "its end is not what was written: %s", oneLine(err)), f.Close())
	}
	return b, nil
}

// blobFile is a file of which blocks are read, each as a whole, and its end.
type blobFile struct {
	vfs.File
	name  string
	size  int64
	blobs *blobs
}

// readEnd reads the end of the file, without which nothing else of it can be read.
func (f *blobFile) readEnd() error {
	readable, err := sstable.NewSimpleReadable(f.File)
	if err != nil {
		return err
	}
	f.size = readable.Size()
	_, err = blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{}) // it has nothing to be closed but f
	return err
}

// blobFooter is the size of the end of a file, which is no block.
const blobFooter = 38

// ReadAt implements io.ReaderAt.
func (f *blobFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	length := len(p) - block.TrailerLen
	if errors.Is(err, io.EOF) && n < len(p) {
		return n, f.blobs.damage(f.name, "it ends in block %d/%d", at, length)
	}
	if err != nil || length < 0 || at > f.size-blobFooter-int64(len(p)) {
		return n, err
	}
	if want, is := checksums(p); want != is {
		return n, f.blobs.damage(f.name, "block %d/%d: its checksum is %x, and should be %x", at, length, is, want)
	}
	return n, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksums returns the checksum that stands at the end of a block, and the one it has. Pebble's own check, which would come next, looks for a bit that was
// flipped: in a large block that takes a processor for minutes.
func checksums(whole []byte) (want, is uint32) {
	end := len(whole) - crc32.Size
	sum := crc32.Checksum(whole[:end], castagnoli)
	return binary.LittleEndian.Uint32(whole[end:]), (sum>>15 | sum<<17) + 0xa282ead8 // as it is stored
}
