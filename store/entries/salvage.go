package entries

import (
	"bytes"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/keys"
)

// Remains is what is left of an entry.
type Remains struct {
	Index uint64
	Kind  Kind
	Data  []byte   // of an entry that is whole; the visitor's to keep
	Rest  [][]byte // the stretches that are left of one that was packed
	Err   error    // why there is neither
}

// Salvage visits all entries that are there, without asking for those that are not: for whoever has no snapshot to begin
// from. It ends early, with an error, where not even the next one can be found.
func (s *Store) Salvage(visit func(Remains) bool) error {
	return s.explain(s.iterate(s.store.DB, 0, ^uint64(0), func(it *pebble.Iterator) error {
		for ok := it.First(); ok && visit(s.remains(it)); {
			ok = it.Next()
		}
		return nil
	}))
}

func (s *Store) remains(it *pebble.Iterator) Remains {
	e, _, err := entryAt(it)
	r := Remains{Kind: e.Kind &^ packed, Data: bytes.Clone(e.Data)}
	if e.Kind&packed != 0 {
		b, ok := parsePacked(r.Data)
		if r.Data, r.Rest = nil, b.Stretches(); !ok {
			err = fmt.Errorf("%w: not a packed entry", ErrDamaged)
		}
	}
	if r.Index, _ = keys.EntryIndex(it.Key()); err != nil {
		r.Err = fmt.Errorf("group %d, entry %d: %w", s.group, r.Index, err)
	}
	return r
}
