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

// Verify reads the write-ahead log and the tables of a directory that is not in use, block by block. Values in blob files and the value log are checked when
// they are read: see package entries.
func Verify(fs vfs.FS, dir string) (f Findings, err error) {
	lock, err := checkAndLock(dir, onlyReading{fs}, checkFiles)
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
	if err := checkOptions(fs, dir); err != nil {
		f.Damage = append(f.Damage, Explain(err))
	}
	incomplete := wrongSizes(fs, dir, known.tables)
	maps.Copy(incomplete, wrongSizes(fs, dir, known.blobs))
	names, err := fs.List(dir)
	if err != nil {
		return f, err
	}
	for _, name := range names {
		if _, needed := known.tables[name]; (needed || known.tables == nil) && strings.HasSuffix(name, ".sst") { // a crash leaves others unfinished
			f.Tables++
			if err := verifyTable(fs, fs.PathJoin(dir, name)); Inaccessible(err) && !Inaccessible(incomplete[name]) {
				f.Damage = append(f.Damage, err)
			} else if err != nil && incomplete[name] == nil {
				f.Damage = append(f.Damage, fmt.Errorf("%w: file %s: %s", ErrDamaged, fs.PathJoin(dir, name), oneLine(err)))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(incomplete)) {
		f.Damage = append(f.Damage, Explain(incomplete[name]))
	}
	return f, nil
}

// wrongSizes compares the expected files with those on the disk. It returns, by name, an error for each that is missing, has the wrong
// size, or cannot be looked at.
func wrongSizes(fs vfs.FS, dir string, files map[string]uint64) map[string]error {
	wrong := map[string]error{}
	for name, size := range files {
		path := fs.PathJoin(dir, name)
		info, err := fs.Stat(path)
		switch {
		case errors.Is(err, os.ErrNotExist):
			wrong[name] = fmt.Errorf("%w: file %s: it is missing", ErrDamaged, path)
		case err != nil:
			wrong[name] = err
		case info.Size() != int64(size):
			wrong[name] = fmt.Errorf("%w: file %s: it has %d bytes, and had %d when it was written", ErrDamaged, path, info.Size(), size)
		}
	}
	return wrong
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
func cut(fs vfs.FS, dir string) (_ vfs.FS, damage []error, err error) {
	files, err := readWALs(fs, dir)
	if err != nil {
		return nil, nil, err
	}
	c := cutFS{FS: fs, whole: map[string]int64{}}
	for i := range files {
		f := &files[i]
		if f.Damage != nil {
			damage = append(damage, f.Damage)
		}
		if f.Damage != nil || f.Torn {
			c.whole[f.Path] = f.Whole
		}
	}
	return c, damage, nil
}

// Skipped returns the damage that opening with Options.ReadOnly has passed over. Verify may not have met it.
func (s *Store) Skipped() []error { return s.skipped }

// List implements vfs.FS. It hides the options files: they hold no data, and may be damaged too.
func (c cutFS) List(dir string) ([]string, error) {
	names, err := c.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, optionsPrefix) }), err
}

// Stat implements vfs.FS.
func (c cutFS) Stat(name string) (vfs.FileInfo, error) {
	if whole, damaged := c.whole[name]; damaged && whole == 0 {
		return vfs.NewMemFile(nil).Stat()
	}
	return c.FS.Stat(name)
}

// Open implements vfs.FS.
func (c cutFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	whole, damaged := c.whole[name]
	if damaged && whole == 0 { // even its inode may be unreadable
		return vfs.NewMemFile(nil), nil
	}
	f, err := c.FS.Open(name, opts...)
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
