package entries

import (
	"bytes"
	"slices"
	"testing"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
)

// TestAnExtentIsThatOfTheCurrentGeneration, and ends with the snapshot if the entries before that were freed. A backup copies these keys
// from the member whose Extent is the newest.
func TestAnExtentIsThatOfTheCurrentGeneration(t *testing.T) {
	s, _ := open(t)
	current := s.InGeneration(2)
	s.fill(1, 20, 1, 10)
	current.fill(1, 3, 1, 10)
	s.write(func(b *store.Batch) { s.PlaceTo(b, &Head{Index: 9, Term: 4, Parts: 1, Generation: 2}) })
	x, err := s.Extent(s.store.DB)
	if must(t, err); x.Index != 9 || x.Term != 4 {
		t.Errorf("it ends with entry %d of term %d", x.Index, x.Term)
	}
	for _, key := range [][]byte{
		keys.Beginning(7), keys.HardState(7), keys.SnapshotHead(7), current.generation.SnapshotPart(9, 0), current.generation.Entry(nil, 1),
	} {
		if !slices.ContainsFunc(x.Bounds, func(b [2][]byte) bool { return bytes.Compare(b[0], key) <= 0 && bytes.Compare(key, b[1]) < 0 }) {
			t.Errorf("it lacks the key %q", key)
		}
	}
}
