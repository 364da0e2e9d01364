package store

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// unorderedDisk loses more in a power cut than Pebble's MemFS does, as ext4 without a journal can. A file that was never synced, although
// its directory was, may be gone or have the content of a removed one. A removal may last, although an earlier creation does not.
// What was moved out of a directory may be back in it, or in lost+found, until that one is synced too.
type unorderedDisk struct {
	*vfs.MemFS

	mu       sync.Mutex
	unsynced map[string]bool   // files, and whether their directory was synced
	removed  map[string]string // names that may be gone, until this directory is synced
}

func newUnorderedDisk(fs *vfs.MemFS) *unorderedDisk {
	return &unorderedDisk{MemFS: fs, unsynced: map[string]bool{}, removed: map[string]string{}}
}

// cut returns what a power cut may leave. It keeps about this share of the unsynced data.
func (d *unorderedDisk) cut(percent int, random *rand.Rand) *vfs.MemFS {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := d.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: random})
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(d.unsynced)), slices.Sorted(maps.Keys(d.removed))) {
		if _, err := left.Stat(name); err != nil || random.IntN(2) == 0 {
			continue
		}
		_ = left.RemoveAll(name) // a MemFS does not fail here, or below
		if d.unsynced[name] && random.IntN(2) == 0 {
			f, _ := left.Create(name, vfs.WriteCategoryUnspecified)
			_, _ = f.Write(bytes.Repeat([]byte("of a removed file "), 1+random.IntN(4000)))
			_, _ = f.Sync(), f.Close()
		}
		_ = syncDirIn(left, left.PathDir(name))
	}
	return left
}

func (d *unorderedDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.MemFS.Create(name, category)
	if err != nil {
		return nil, err
	}
	d.unsynced[name] = false
	return &unorderedFile{File: f, disk: d, name: name}, nil
}

func (d *unorderedDisk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	if _, err := d.Stat(name); err != nil {
		return d.Create(name, category)
	}
	return d.MemFS.OpenReadWrite(name, category, opts...)
}

func (d *unorderedDisk) OpenDir(name string) (vfs.File, error) {
	f, err := d.MemFS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &unorderedFile{File: f, disk: d, name: d.PathJoin(name)}, nil
}

func (d *unorderedDisk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.removed[name] = d.PathDir(name)
	return d.MemFS.Remove(name)
}

func (d *unorderedDisk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.removed[to] = d.PathDir(from)
	return d.MemFS.Rename(from, to)
}

// ReuseForWrite holds the lock because MemFS takes its own twice here, and would deadlock with cut.
func (d *unorderedDisk) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.removed[from] = d.PathDir(from)
	return d.MemFS.ReuseForWrite(from, to, category)
}

// unorderedFile is a file or a directory of an unorderedDisk.
type unorderedFile struct {
	vfs.File
	disk *unorderedDisk
	name string
}

func (f *unorderedFile) SyncData() error { return f.Sync() }

func (f *unorderedFile) Sync() error {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.unsynced, f.name)
	for name, listed := range d.unsynced {
		d.unsynced[name] = listed || d.PathDir(name) == f.name
	}
	maps.DeleteFunc(d.removed, func(_, dir string) bool { return dir == f.name })
	return f.File.Sync()
}
