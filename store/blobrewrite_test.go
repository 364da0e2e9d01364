package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/keys"
)

// smallDisk is a disk on which only the files with one ending take space.
type smallDisk struct {
	vfs.FS
	ending     string
	size       atomic.Int64
	overfilled atomic.Bool
}

// Remove notes whether the disk has held more than its size: nothing else frees space.
func (d *smallDisk) Remove(name string) error {
	if size := d.size.Load(); size > 0 && d.used() > size {
		d.overfilled.Store(true)
	}
	return d.FS.Remove(name)
}

func (d *smallDisk) used() (bytes int64) {
	names, _ := d.List("data") // none before it is created
	for _, name := range names {
		if info, err := d.Stat(d.PathJoin("data", name)); err == nil && strings.HasSuffix(name, d.ending) {
			bytes += info.Size()
		}
	}
	return bytes
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	size := d.size.Load()
	return vfs.DiskUsage{AvailBytes: uint64(max(size-d.used(), 0)), TotalBytes: uint64(max(size, 1))}, nil
}

const blobCount, blobValues, blobBytes = 12, 12, 96 << 10

func blobKey(i int) []byte {
	from, _ := keys.Groups()
	return fmt.Appendf(from, "%04d", i)
}

// fullOfBlobs returns a store with blobCount blob files, and no free space but its reserve.
func fullOfBlobs(t *testing.T) (*Store, *smallDisk) {
	d := &smallDisk{FS: vfs.NewMem(), ending: blobEnding}
	s := openAt(t, d)
	t.Cleanup(func() { must(t, s.Close()) })
	value, random := make([]byte, blobBytes/blobValues), rand.NewChaCha8([32]byte{})
	for file := range blobCount {
		for i := range blobValues {
			_, _ = random.Read(value) // it never fails
			must(t, s.DB.Set(blobKey(file*blobValues+i), value, nil))
		}
		must(t, s.DB.Flush())
	}
	d.size.Store(d.used() + int64(s.reclaimer.room))
	return s, d
}

func (s *Store) removeEvery(t *testing.T, nth int) {
	for i := 0; i < blobCount*blobValues; i += nth {
		must(t, s.DB.Delete(blobKey(i), nil))
	}
}

// underAlarm asks for space as a disk alarm does for a while. wait moves the clock.
func (s *Store) underAlarm(wait func(time.Duration)) {
	for range 2 * blobCount {
		s.FreeSpace()
		wait(time.Second)
	}
}

// TestPartsOfBlobFilesAreGivenBackWhenAskedFor, although nothing more is written.
func TestPartsOfBlobFilesAreGivenBackWhenAskedFor(t *testing.T) {
	for name, c := range map[string]struct {
		age   time.Duration
		every int
	}{"a small part": {time.Minute, blobValues}, "of new files": {0, 2}} {
		synctest.Test(t, func(t *testing.T) {
			s, d := fullOfBlobs(t)
			before := d.used()
			time.Sleep(c.age)
			s.removeEvery(t, c.every)
			s.underAlarm(time.Sleep)
			if live := before - before/int64(c.every); d.used() > live+live/25 {
				t.Errorf("%s: %d bytes take %d", name, live, d.used())
			}
		})
	}
}

// TestRewritesDoNotFillTheDisk while a long read, such as that for a snapshot, keeps the old files.
func TestRewritesDoNotFillTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, d := fullOfBlobs(t)
		before := d.used()
		time.Sleep(time.Minute)
		it, err := s.DB.NewIter(nil)
		must(t, err)
		s.removeEvery(t, 2)
		if s.underAlarm(time.Sleep); d.used() > before+2*blobBytes {
			t.Errorf("%d bytes of the reserve are taken", d.used()-before)
		}
		must(t, it.Close())
		if s.underAlarm(time.Sleep); d.used() > before*6/10 {
			t.Errorf("%d of %d bytes stay after the read", d.used(), before)
		}
	})
}

// TestARewriteWaitsUntilItFits: a write that fails would end the process.
func TestARewriteWaitsUntilItFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, d := fullOfBlobs(t)
		before := d.used()
		d.size.Store(before + blobBytes/4)
		s.removeEvery(t, 2)
		must(t, s.compact())
		if s.underAlarm(time.Sleep); d.overfilled.Load() {
			t.Error("more was written than the disk holds")
		}
		d.size.Store(before + blobBytes*3/2)
		if s.underAlarm(time.Sleep); d.used() > before*6/10 {
			t.Errorf("%d of %d bytes stay although a file fits", d.used(), before)
		}
	})
}
