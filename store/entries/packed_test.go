package entries

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"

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
		s.write(func(b *pebble.Batch) {
			_, err := s.PackTo(b, 1, count, live)
			must(t, err)
			for r := b.Reader(); len(r) > 0; {
				kind, _, _, _, err := r.Next()
				must(t, err)
				if kind == pebble.InternalKeyKindRangeDelete {
					ranges++
				}
			}
		})
		if ranges > count/rangeLeast {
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
