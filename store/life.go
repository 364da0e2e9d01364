package store

import (
	"encoding/binary"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
)

// lives holds the numbers of the current life of the directory's owner and of the previous one (0: there was none). mark is the newest
// number on the disk: that of a life, or a higher one (see RaiseMark). A copy of the directory keeps the number that it was made with.
type lives struct {
	before, now, mark uint64
	commits           uint64 // Store.commits when the mark was last raised
}

// BeginLife returns a number for this life of the directory's owner. It is no smaller than least, and exceeds that of the previous life by
// at least apart. It is on the disk when BeginLife returns.
func (s *Store) BeginLife(least, apart uint64) (uint64, error) {
	if _, err := s.NextLife(least, apart); err != nil {
		return 0, err
	}
	return s.lives.now, s.KeepLife()
}

// NextLife is BeginLife for an owner that validates the directory first: nothing is written before KeepLife.
func (s *Store) NextLife(least, apart uint64) (uint64, error) {
	value, ok, err := s.Get(keys.Life)
	if err != nil {
		return 0, err
	}
	if ok && len(value) == 8 {
		s.lives.before = binary.LittleEndian.Uint64(value)
		least = max(least, s.lives.before+apart)
	}
	s.lives.now, s.lives.mark = least, s.lives.before
	return least, nil
}

// KeepLife persists the number of this life.
func (s *Store) KeepLife() error { return s.putMark(s.lives.now) }

// Mark returns the newest number on the disk. Before KeepLife it is that of the previous life.
func (s *Store) Mark() uint64 { return s.lives.mark }

// MarkIn returns the mark that is stored in r.
func MarkIn(r pebble.Reader) (uint64, error) {
	value, ok, err := GetIn(r, keys.Life)
	if err != nil || !ok {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%w: the number of this life is %x", ErrDamaged, value)
	}
	return binary.LittleEndian.Uint64(value), nil
}

// RaiseMark increments the number on the disk if anything was committed since it was last written. Calls must not be concurrent.
func (s *Store) RaiseMark() (raised bool, err error) {
	if s.commits.Load() == s.lives.commits {
		return false, nil
	}
	return true, s.putMark(s.lives.mark + 1)
}

func (s *Store) putMark(number uint64) error {
	commits := s.commits.Load() + 1 // including this one
	s.put(keys.Life, binary.LittleEndian.AppendUint64(nil, number))
	s.lives.mark, s.lives.commits = number, commits
	return nil
}

// Served records that the owner has served in this life, and the newest format that its program knows.
func (s *Store) Served() error {
	value := binary.LittleEndian.AppendUint64(nil, s.lives.now)
	s.put(keys.Tried, binary.LittleEndian.AppendUint32(value, uint32(format.Newest)))
	return nil
}

// Tried reports whether the owner served in the previous life, with a program that also knew the newest format.
func (s *Store) Tried() (bool, error) {
	value, ok, err := s.Get(keys.Tried)
	if err != nil || !ok || len(value) != 12 {
		return false, err
	}
	life, knew := binary.LittleEndian.Uint64(value), binary.LittleEndian.Uint32(value[8:])
	return life == s.lives.before && knew >= uint32(format.Newest), nil
}
