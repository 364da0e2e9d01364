package entries

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
)

// Beginning records how a group began on this node: with initial voters that all of them knew, or, without voters, by joining a group that
// other nodes began.
//
// On disk: the voters, 8 bytes each.
type Beginning struct{ Voters []uint64 }

// Base returns the index after which the log began. The log of several voters begins after a virtual entry that was never written.
func (b Beginning) Base() uint64 {
	if len(b.Voters) > 1 {
		return 1
	}
	return 0
}

// SetBeginning adds the group's Beginning to a batch.
func (s *Store) SetBeginning(b *store.Batch, how Beginning) {
	value := []byte{}
	for _, id := range how.Voters {
		value = binary.LittleEndian.AppendUint64(value, id)
	}
	b.Set(keys.Beginning(s.group), value)
}

// Beginning reads how the group began; ok is false if there is no such record.
func (s *Store) Beginning() (how Beginning, ok bool, err error) {
	value, ok, err := s.store.Get(keys.Beginning(s.group))
	if err != nil || !ok {
		return how, false, err
	}
	if len(value)%8 != 0 {
		return how, false, fmt.Errorf("%w: how group %d began", ErrDamaged, s.group)
	}
	for ; len(value) > 0; value = value[8:] {
		how.Voters = append(how.Voters, binary.LittleEndian.Uint64(value))
	}
	return how, true, nil
}

// SetEra adds the era of this node's copy to a batch.
func (s *Store) SetEra(b *store.Batch, era uint64) {
	b.Set(keys.Era(s.group), binary.LittleEndian.AppendUint64(nil, era))
}

// Era reads the era of this node's copy: a number that rises when the group is restarted without its lost members; 0: it never was.
func (s *Store) Era() (uint64, error) {
	value, ok, err := s.store.Get(keys.Era(s.group))
	if err != nil || !ok {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%w: the era of group %d", ErrDamaged, s.group)
	}
	return binary.LittleEndian.Uint64(value), nil
}

// Current returns the entries of the current generation: the one that the newest snapshot names or, if that cannot be read, the oldest that is not empty.
func (s *Store) Current() *Store {
	if head, _, err := s.SnapshotHead(); err == nil {
		return s.InGeneration(head.Generation) // 0 if there is none
	}
	for _, b := range s.InGeneration(0).generation.Bounds() {
		if any, err := s.anyIn(b[0], b[1]); any || err != nil {
			return s.InGeneration(0)
		}
	}
	it, err := s.store.DB.NewIter(&pebble.IterOptions{LowerBound: keys.Generations(s.group, 0), UpperBound: keys.GenerationsEnd(s.group)})
	if err != nil {
		return s.InGeneration(0)
	}
	var number uint64
	if it.First() {
		number, _ = keys.GenerationNumber(it.Key())
	}
	_ = it.Close()
	return s.InGeneration(number)
}

func (s *Store) anyIn(lower, upper []byte) (bool, error) {
	it, err := s.store.DB.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return false, s.explain(err)
	}
	found := it.First()
	return found, s.explain(errors.Join(it.Error(), it.Close()))
}

// Generation returns the number of the generation that holds these entries.
func (s *Store) Generation() uint64 { return s.generation.Number }

// ClearTo adds the removal of this whole generation to a batch.
func (s *Store) ClearTo(b *store.Batch) {
	for _, bounds := range s.generation.Bounds() {
		b.DeleteRange(bounds[0], bounds[1])
	}
}

// ClearOthers removes all other generations. They are left over if the process ended while a snapshot from another member was being
// received, or just after it was installed.
func (s *Store) ClearOthers() error {
	var ranges [][2][]byte
	if s.generation.Number == 0 {
		ranges = [][2][]byte{{keys.Generations(s.group, 1), keys.GenerationsEnd(s.group)}}
	} else {
		ranges = append(s.InGeneration(0).generation.Bounds(), [2][]byte{keys.Generations(s.group, 1), keys.Generations(s.group, s.generation.Number)},
			[2][]byte{keys.Generations(s.group, s.generation.Number+1), keys.GenerationsEnd(s.group)})
	}
	b := s.NewBatch()
	for _, r := range ranges {
		any, err := s.anyIn(r[0], r[1])
		if err != nil {
			b.Close()
			return err
		}
		if any {
			b.DeleteRange(r[0], r[1])
		}
	}
	if b.Empty() {
		b.Close()
		return nil
	}
	s.store.CommitLazily(b)
	return nil
}

// Erase removes everything of a group that is not open, including its term and vote. It is for a group whose number will be reused by another.
func Erase(s *store.Store, group uint64) {
	b := s.NewBatch()
	lower, upper := keys.Group(group)
	b.DeleteRange(lower, upper)
	s.CommitAndWait(b)
}

// DropTo adds the removal of the whole group to a batch, except for its era, term and vote: other nodes rely on these, should this node
// ever be a member again. It records an empty Beginning, so the node can only join the group, never bootstrap it again.
func (s *Store) DropTo(b *store.Batch) error {
	hard, ok, err := s.HardState()
	if err != nil {
		return err
	}
	era, err := s.Era()
	if err != nil {
		return err
	}
	lower, upper := keys.Group(s.group)
	b.DeleteRange(lower, upper)
	if ok {
		s.SetHardState(b, HardState{Term: hard.Term, Vote: hard.Vote})
	}
	if era > 0 {
		s.SetEra(b, era)
	}
	s.SetBeginning(b, Beginning{})
	return nil
}
