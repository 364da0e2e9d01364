package entries

import (
	"cmp"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
)

// Extent describes the keys that make up a group's state in a store at one moment.
type Extent struct {
	Index, Term uint64 // of the newest entry, or of the snapshot if that covers it
	Bounds      [][2][]byte
}

// Extent finds the key ranges in r that hold the group's complete state: its beginning, hard state, newest snapshot, and entries.
func (s *Store) Extent(r pebble.Reader) (x Extent, err error) {
	head, _, err := s.headIn(r)
	if err != nil {
		return x, err
	}
	for _, key := range [][]byte{keys.Beginning(s.group), keys.HardState(s.group), keys.SnapshotHead(s.group)} {
		x.add(key, append(key[:len(key):len(key)], 0))
	}
	current := s.InGeneration(head.Generation).generation
	x.add(current.Snapshot(head.Index))
	x.add(current.Entries(0, ^uint64(0)))
	var later bool
	if x.Index, x.Term, later, err = s.InGeneration(head.Generation).lastIn(r, head.Index+1); !later {
		x.Index, x.Term = head.Index, head.Term
	}
	return x, err
}

func (x *Extent) add(lower, upper []byte) { x.Bounds = append(x.Bounds, [2][]byte{lower, upper}) }

// Groups returns the groups that have stored data. With ErrDamaged, it returns those that could be found.
func Groups(r pebble.Reader) (ids []uint64, damage error) {
	from, to := keys.Groups()
	scan := store.NewKeyScan(r, from, to)
	defer scan.Close()
	for {
		key, err := scan.NextKey()
		if errors.Is(err, ErrDamaged) {
			damage = cmp.Or(damage, err)
			continue
		}
		id, next, known := keys.NextGroup(key)
		if !known {
			return ids, errors.Join(damage, err)
		}
		ids = append(ids, id)
		scan.SkipTo(next)
	}
}
