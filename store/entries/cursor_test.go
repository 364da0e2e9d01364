package entries

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// TestACursorReadsWhatIsLive, in any order and of any group or generation, while entries are added, packed and flushed.
func TestACursorReadsWhatIsLive(t *testing.T) {
	const offset, length = 100, 300
	s, other := open(t)
	stores := []*Store{s, other, s.InGeneration(1)}
	live := make([][][]byte, len(stores))
	var c Cursor
	c.Open()
	defer c.Close()
	var got, want [][]byte
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 900 {
		n := step / 50 % len(stores)
		s, next := stores[n], uint64(len(live[n]))
		live[n] = append(live[n], s.fill(next, next, uint64(n), 1000)[next][offset:][:length])
		index := random.Uint64N(next + 1)
		switch random.IntN(30) {
		case 0:
			must(t, s.store.DB.Flush())
		case 1, 2, 3:
			s.write(func(b *store.Batch) {
				must(t, second(s.PackTo(b, index, index, []oplog.Span{{Index: index, Offset: offset, Length: length}})))
			})
		}
		b, _, err := c.Read(s, oplog.Span{Index: index, Offset: offset, Length: length})
		must(t, err)
		data, err := b.Read(offset, length)
		must(t, err)
		got, want = append(got, data), append(want, live[n][index])
	}
	for i := range got {
		if !bytes.Equal(got[i], want[i]) {
			t.Fatalf("read %d has %.20q, not %.20q", i, got[i], want[i])
		}
	}
}

func TestACursorTellsAbsenceFromDamage(t *testing.T) {
	s, _ := open(t)
	s.fill(1, 5, 1, 1000)
	s.write(func(b *store.Batch) {
		s.TruncateTo(b, 2, 2)
		b.Set(s.generation.Entry(nil, 4), []byte("short"))
	})
	var c Cursor
	c.Open()
	defer c.Close()
	for i, want := range []error{nil, pebble.ErrNotFound, nil, ErrDamaged, nil, pebble.ErrNotFound} {
		_, _, err := c.Read(s, oplog.Span{Index: uint64(i + 1), Length: 1})
		if !errors.Is(err, want) || errors.Is(err, pebble.ErrNotFound) != errors.Is(want, pebble.ErrNotFound) {
			t.Errorf("entry %d: %v, not %v", i+1, err, want)
		}
	}
}

func TestAClosedCursorSeesReplacedEntries(t *testing.T) {
	s, _ := open(t)
	var c Cursor
	c.Open()
	for term := range uint64(3) {
		for index, want := range s.fill(1, 3, term, 1000) {
			b, _, err := c.Read(s, oplog.Span{Index: index, Length: 1000})
			must(t, err)
			if got, _ := b.Read(0, 1000); !bytes.Equal(got, want) {
				t.Errorf("entry %d has %.20q, not %.20q", index, got, want)
			}
		}
		if term == 0 {
			c.Close()
		}
	}
}
