package entries

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/warrenmq/warren/store/keys"
)

// Remains is what is left of an entry.
type Remains struct {
	Index uint64
	Kind  Kind
	Data  []byte   // of an entry that is not packed; the visitor may keep it
	Rest  [][]byte // the remaining stretches of a packed entry
	Err   error    // why the entry cannot be read
}

// Salvage visits all stored entries from an index on, and ignores gaps. It is for callers that have no snapshot to begin from, or have
// reached a gap. Remains without an index represent any number of entries that cannot be found.
func (s *Store) Salvage(from uint64, visit func(Remains) bool) error {
	lower, upper := s.generation.Entries(from, ^uint64(0))
	scan := s.store.NewScan(s.store.DB, lower, upper)
	defer scan.Close()
	for {
		key, value, err := scan.Next()
		if key == nil && !errors.Is(err, ErrDamaged) {
			return s.explain(err)
		}
		r := Remains{Err: s.explain(err)}
		if key != nil {
			r = s.remains(key, value, err)
		}
		if !visit(r) {
			return nil
		}
	}
}

// remains decodes the result of a read, which may have failed with err.
func (s *Store) remains(key, value []byte, err error) Remains {
	var e Entry
	if err == nil {
		e, err = parse(key, value)
	}
	r := Remains{Kind: e.Kind &^ packed, Data: bytes.Clone(e.Data)}
	if e.Kind&packed != 0 {
		b, ok := parsePacked(r.Data)
		if r.Data, r.Rest = nil, b.Stretches(); !ok {
			err = fmt.Errorf("%w: not a packed entry", ErrDamaged)
		}
	}
	if r.Index, _ = keys.EntryIndex(key); err != nil {
		r.Err = fmt.Errorf("group %d, entry %d: %w", s.group, r.Index, err)
	}
	return r
}
