package entries

import (
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// RenewTo lets change rewrite live bytes of an entry in place, and adds the entry to a batch if any changed. Offsets and the entry's length stay the same.
func (s *Store) RenewTo(b *store.Batch, index uint64, spans []oplog.Span, change func([]byte) (changed bool)) (changed bool, err error) {
	e, err := s.Get(index)
	if err != nil {
		return false, err
	}
	have, err := s.open(&e)
	if err != nil {
		return false, err
	}
	for _, span := range oplog.Merge(spans) {
		data, err := have.Read(span.Offset, span.Length) // aliases e.Data
		if err != nil {
			return false, err
		}
		changed = change(data) || changed
	}
	if changed {
		s.replace(b, &e)
	}
	return changed, nil
}
