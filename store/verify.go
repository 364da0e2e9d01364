package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Findings is the result of Verify.
type Findings struct {
	Logs, Records int // files of the write-ahead log, and their records
	Tables        int
	Damage        []error // includes files that are only Inaccessible
}

// Verify reads the write-ahead log and the tables of a directory that is not in use, block by block. Values in blob files are checked when
// they are read: see package entries.
func Verify(fs vfs.FS, dir string) (f Findings, err error) {
	lock, err := checkAndLock(dir, onlyReading{fs})
	if errors.Is(err, ErrDamaged) {
		f.Damage = append(f.Damage, err)
		lock, err = lockDir(dir, onlyReading{fs})
	}
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	files, err := readWALs(fs, dir)
	if err != nil {
		return f, err
	}
	for i := range files {
		f.Logs++
		f.Records += files[i].Records
		if files[i].Damage != nil {
			f.Damage = append(f.Damage, files[i].Damage)
		}
	}
	known, err := readManifest(fs, dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) { // a missing manifest is already in f.Damage
		return f, err
	}
	if _, err := beforeOpen(fs, dir, known); err != nil && len(f.Damage) == 0 {
		f.Damage = append(f.Damage, err)
	}
	incomplete, err := wrongSizes(fs, dir, known.tables)
	if err != nil {
		return f, err
	}
	apart, err := wrongSizes(fs, dir, known.blobs)
	if err != nil {
		return f, err
	}
	maps.Copy(incomplete, apart)
	names, err := fs.List(dir)
	if err != nil {
		return f, err
	}
	for _, name := range names {
		if _, needed := known.tables[name]; (needed || known.tables == nil) && strings.HasSuffix(name, ".sst") { // a crash leaves others unfinished
			f.Tables++
			if err := verifyTable(fs, fs.PathJoin(dir, name)); Inaccessible(err) {
				f.Damage = append(f.Damage, err)
			} else if err != nil && incomplete[name] == nil {
				f.Damage = append(f.Damage, fmt.Errorf("%w: file %s: %s", ErrDamaged, fs.PathJoin(dir, name), oneLine(err)))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(incomplete)) {
		f.Damage = append(f.Damage, incomplete[name])
	}
	return f, nil
}

// wrongSizes compares the expected files with those on the disk. It returns, by name, an error for each that is missing or has the wrong size.
func wrongSizes(fs vfs.FS, dir string, files map[string]uint64) (wrong map[string]error, err error) {
	wrong = map[string]error{}
	for name, size := range files {
		path := fs.PathJoin(dir, name)
		info, err := fs.Stat(path)
		switch {
		case errors.Is(err, os.ErrNotExist):
			wrong[name] = fmt.Errorf("%w: file %s: it is missing", ErrDamaged, path)
		case err != nil:
			return nil, err
		case info.Size() != int64(size):
			wrong[name] = fmt.Errorf("%w: file %s: it has %d bytes, and had %d when it was written", ErrDamaged, path, info.Size(), size)
		}
	}
	return wrong, nil
}

// verifyTable reads every block of a table.
func verifyTable(fs vfs.FS, path string) (err error) {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	o := &pebble.Options{}
	o.EnsureDefaults()
	r, err := sstable.NewReader(context.Background(), readable, o.MakeReaderOptions())
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(r.ValidateBlockChecksums(), r.Close())
}

// cutFS truncates the damaged files of a write-ahead log to their intact prefix.
type cutFS struct {
	vfs.FS
	whole map[string]int64
}

// cut finds the damage in a directory's write-ahead log, and returns a file system that hides it.
func cut(fs vfs.FS, dir string) (vfs.FS, error) {
	files, err := readWALs(fs, dir)
	if err != nil {
		return nil, err
	}
	c := cutFS{FS: fs, whole: map[string]int64{}}
	for i := range files {
		if f := &files[i]; f.Damage != nil || f.Torn {
			c.whole[f.Path] = f.Whole
		}
	}
	return c, nil
}

// Open implements vfs.FS.
func (c cutFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.Open(name, opts...)
	whole, damaged := c.whole[name]
	if err != nil || !damaged {
		return f, err
	}
	return &cutFile{File: f, rest: io.LimitReader(f, whole)}, nil
}

// Unwrap implements vfs.FS.
func (c cutFS) Unwrap() vfs.FS { return c.FS }

// cutFile is a file that can be read only up to a limit.
type cutFile struct {
	vfs.File
	rest io.Reader
}

// Read implements io.Reader.
func (f *cutFile) Read(p []byte) (int, error) { return f.rest.Read(p) }
