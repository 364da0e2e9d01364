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

// blobs is Pebble's view of the blob files, which hold values separated from their keys.
//
// Pebble panics when it reports a missing or damaged blob file, because it can only report tables. So both are hidden from it. A missing
// file still appears in the directory listing, and opening it fails with an ordinary error. Blocks are checked here before Pebble sees
// them. Either error is ErrDamaged, and applies to all values in the file or the block.
type blobs struct {
	missing  []string    // named by the manifest
	damaged  atomic.Bool // disables rewrites, which Pebble would retry for ever
	onDamage func(error) // is called for damage
}

const blobEnding = ".blob"

// findMissing records which blob files are missing.
func (b *blobs) findMissing(fs vfs.FS, dir string, known manifestState) error {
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

// reportMissing reports the missing files, and the damage found in the value log, without waiting for a read. A follower reads no messages,
// and would count as a good copy.
func (d *disk) reportMissing(damage []error) {
	for _, err := range damage {
		d.blobs.onDamage(err)
	}
	for _, name := range d.blobs.missing {
		_ = d.blobs.damage(d.PathJoin(d.dir, name), "it is missing")
	}
}

func (b *blobs) damage(name, what string, values ...any) error {
	b.damaged.Store(true)
	err := fmt.Errorf("%w: file %s: "+what, append([]any{ErrDamaged, name}, values...)...)
	b.onDamage(err)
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
		if !Inaccessible(err) {
			err = d.blobs.damage(name, "its end is not what was written: %s", oneLine(err))
		}
		return nil, errors.Join(err, f.Close())
	}
	return b, nil
}

// blobFile is a blob file open for reading. Each read covers one whole block, or the footer.
type blobFile struct {
	vfs.File
	name  string
	size  int64
	blobs *blobs
}

// readEnd reads the file's footer, without which nothing else in it can be read.
func (f *blobFile) readEnd() error {
	readable, err := sstable.NewSimpleReadable(f.File)
	if err != nil {
		return err
	}
	f.size = readable.Size()
	_, err = blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{}) // the reader holds nothing to close but f
	return err
}

// blobFooter is the size of a blob file's footer, which is not a block.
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

// checksums returns the checksum stored at the end of a block, and the one computed from its content. Pebble's own check, which would come
// next, searches for a flipped bit: in a large block that takes minutes of CPU time.
func checksums(whole []byte) (want, is uint32) {
	end := len(whole) - crc32.Size
	sum := crc32.Checksum(whole[:end], castagnoli)
	return binary.LittleEndian.Uint32(whole[end:]), (sum>>15 | sum<<17) + 0xa282ead8 // as it is stored
}
