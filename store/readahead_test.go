package store

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// coldDisk has a page cache that begins empty, and counts what is fetched into it.
type coldDisk struct {
	vfs.FS

	mu     sync.Mutex
	cached map[filePage]bool
	waits  int // reads that had to fetch a page
}

type filePage struct {
	file string
	page int64
}

const coldPage = 4 << 10

type coldFile struct {
	vfs.File
	name string
	disk *coldDisk
}

func (d *coldDisk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return &coldFile{File: f, name: name, disk: d}, nil
}

func (f *coldFile) fetch(at, length int64, waits int) {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	before := len(d.cached)
	for page := at / coldPage; page*coldPage < at+length; page++ {
		d.cached[filePage{f.name, page}] = true
	}
	if len(d.cached) > before {
		d.waits += waits
	}
}

// Prefetch fetches no more than Linux does by default.
func (f *coldFile) Prefetch(at, length int64) error {
	f.fetch(at, min(length, 128<<10), 0)
	return nil
}

func (f *coldFile) ReadAt(p []byte, at int64) (int, error) {
	f.fetch(at, int64(len(p)), 1)
	return f.File.ReadAt(p, at)
}

func TestOnlyReadersThatMoveForwardAreReadAhead(t *testing.T) {
	const values, reads = 2000, 200
	fs, random := vfs.NewMem(), rand.NewChaCha8([32]byte{})
	var pairs []string
	for i := range values {
		value := make([]byte, coldPage)
		_, _ = random.Read(value)
		pairs = append(pairs, fmt.Sprintf("x%04d", i), string(value))
	}
	s := openAt(t, fs)
	s.set(t, pairs...)
	must(t, s.DB.Flush())
	must(t, s.Close())
	for name, c := range map[string]struct {
		value        func(read int) int
		waits, pages int // at most
	}{
		"every value":   {func(i int) int { return i }, reads / 5, 3 * reads},
		"every tenth":   {func(i int) int { return 10 * i }, reads / 5, 3 * values / 2},
		"four readers":  {func(i int) int { return i%4*values/4 + i/4 }, reads / 5, 4 * reads},
		"backwards":     {func(i int) int { return values - 1 - 10*i }, 2 * reads, 3 * reads},
		"in long leaps": {func(i int) int { return 101 * i % values }, 2 * reads, 3 * reads},
	} {
		d := &coldDisk{FS: fs, cached: map[filePage]bool{}}
		s, err := Open("data", Options{FS: d, ReadOnly: true})
		must(t, err)
		for i := range reads {
			s.want(t, pairs[2*c.value(i):][:2]...)
		}
		must(t, s.Close())
		if d.waits > c.waits || len(d.cached) > c.pages {
			t.Errorf("%s: %d reads waited for the disk %d times, and fetched %d pages", name, reads, d.waits, len(d.cached))
		}
	}
}
