package entries

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// TestPackingLeavesFewRangeDeletions, and only the entries that live, however wide the gaps between them are.
func TestPackingLeavesFewRangeDeletions(t *testing.T) {
	const count, size = 1000, 100
	for _, every := range []uint64{2, 5, rangeLeast, rangeLeast + 1, count} {
		s, _ := open(t)
		s.fill(1, count+1, 3, size)
		var live []oplog.Span
		for index := every; index < count; index += every {
			live = append(live, oplog.Span{Index: index, Length: size / 2})
		}
		ranges := 0
		s.write(func(b *store.Batch) {
			_, err := s.PackTo(b, 1, count, live)
			must(t, err)
		})
		from, to := s.generation.Entries(0, count+2)
		must(t, s.store.DB.ScanInternal(t.Context(), block.CategoryUnknown, from, to, nil, func([]byte, []byte, pebble.SeqNum) error {
			ranges++
			return nil
		}, nil, nil, nil))
		if ranges > count/rangeLeast || ranges == 0 && every > rangeLeast {
			t.Errorf("one of %d entries lives: %d ranges are deleted", every, ranges)
		}
		for index := uint64(1); index <= count+1; index++ {
			_, err := s.Get(index)
			if stays := index%every == 0 && index < count || index > count; stays && err != nil || !stays && !errors.Is(err, pebble.ErrNotFound) {
				t.Fatalf("one of %d entries lives: entry %d: %v", every, index, err)
			}
		}
	}
}

// TestPackingDoesNotCopyABacklogForItsHeaders, but frees the messages that were taken out of it.
func TestPackingDoesNotCopyABacklogForItsHeaders(t *testing.T) {
	const count, header = 100, 32
	for _, c := range []struct {
		size, takenEvery uint32
		copied           bool
	}{{120, count, false}, {1000, count, false}, {120, 3, true}, {1000, 10, true}, {30, 2, true}} {
		s, _ := open(t)
		s.fill(1, 1, 3, int(count*(header+c.size)))
		var live []oplog.Span
		for i := range uint32(count) {
			if i%c.takenEvery != 0 {
				live = append(live, oplog.Span{Index: 1, Offset: i*(header+c.size) + header, Length: c.size})
			}
		}
		s.write(func(b *store.Batch) {
			_, err := s.PackTo(b, 1, 1, live)
			if must(t, err); b.Empty() == c.copied {
				t.Errorf("%+v: %d bytes are written", c, b.Len())
			}
		})
	}
}

// TestPackingDoesNotCopyALargeMessageForItsHeader, whether it is in the memtable, in a blob file or in the value log.
func TestPackingDoesNotCopyALargeMessageForItsHeader(t *testing.T) {
	const size, header = 100_000, 60
	for _, c := range []struct {
		flushed bool
		long    int
	}{{false, 2 * size}, {true, 2 * size}, {false, size}, {true, size}} {
		db, err := store.Open("data", store.Options{FS: vfs.NewMem(), LongBytes: c.long})
		must(t, err)
		t.Cleanup(func() { must(t, db.Close()) })
		s := New(db, 7)
		all := s.fill(1, 3, 3, size)
		if c.flushed {
			must(t, s.store.DB.Flush())
		}
		live := []oplog.Span{{Index: 1, Offset: header, Length: size - header}, {Index: 3, Length: size * 9 / 10}}
		s.write(func(b *store.Batch) {
			left, err := s.PackTo(b, 1, 3, live)
			must(t, err)
			if want := Footprint(size) + Footprint(packedHead+stretchOnDisk+size*9/10); left != int64(want) || b.Len() > size {
				t.Errorf("%+v: %d bytes are written, and %d left instead of %d", c, b.Len(), left, want)
			}
		})
		if e, err := s.Get(1); err != nil || !bytes.Equal(e.Data, all[1]) {
			t.Errorf("%+v: the entry has changed: %v", c, err)
		}
	}
}

// TestPackingCopiesALargeMessageAfterDamage, once. Blob files are then no longer rewritten, and it would keep its dead neighbours on the disk.
func TestPackingCopiesALargeMessageAfterDamage(t *testing.T) {
	const size, header = 100_000, 60
	fs := vfs.NewMem()
	db, err := store.Open("data", store.Options{FS: fs, LongBytes: 2 * size})
	must(t, err)
	defer func() { must(t, db.Close()) }()
	s, other := New(db, 7), New(db, 8)
	other.fill(1, 1, 3, size)
	must(t, db.DB.Flush())
	names, err := fs.List("data")
	must(t, err)
	blob := names[slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, ".blob") })]
	f, err := fs.OpenReadWrite(fs.PathJoin("data", blob), vfs.WriteCategoryUnspecified)
	must(t, err)
	_, err = f.WriteAt([]byte("damage"), 10)
	must(t, errors.Join(err, f.Close()))
	if _, err := other.Get(1); !errors.Is(err, ErrDamaged) {
		t.Fatal(err)
	}
	s.fill(1, 2, 3, size)
	for _, copies := range []bool{true, false} {
		must(t, db.DB.Flush())
		s.write(func(b *store.Batch) {
			must(t, second(s.PackTo(b, 1, 2, []oplog.Span{{Index: 1, Offset: header, Length: size - header}})))
			if b.Len() > size/2 != copies {
				t.Errorf("%d bytes are written; a copy is expected: %v", b.Len(), copies)
			}
		})
	}
}
