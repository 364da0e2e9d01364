package store

import (
	"bytes"
	"errors"
	"math/big"

	"github.com/cockroachdb/pebble/v2"
)

// Scan reads a stretch of keys, also behind what is damaged. An iterator of Pebble's ends at the first key or value that it cannot read, and may
// take that for the end also when it is told to seek: so it is replaced then.
type Scan struct {
	r      pebble.Reader
	at, to []byte // the last key that was found, or where to begin; the end
	it     *pebble.Iterator
}

// NewScan reads the keys from <= key < to that r shows. It must be closed.
func NewScan(r pebble.Reader, from, to []byte) *Scan {
	return &Scan{r: r, at: bytes.Clone(from), to: to}
}

// Next returns a pair, borrowed until the next call; neither key nor error: that was all. One can go on behind ErrDamaged, which has a key if it is about one
// value, and otherwise stands for any number of keys.
func (s *Scan) Next() (key, value []byte, err error) {
	if key, err = s.NextKey(); key != nil {
		value, err = s.it.ValueAndErr()
	}
	return key, value, Explain(err)
}

// NextKey is Next without the value.
func (s *Scan) NextKey() (key []byte, err error) {
	if s.it != nil && s.it.Error() != nil {
		s.SkipTo(s.behindDamage())
	}
	if s.it != nil {
		s.it.Next()
	} else if s.it, err = s.begin(s.at); s.it == nil {
		return nil, err
	}
	if !s.it.Valid() {
		return nil, Explain(s.it.Error())
	}
	s.at = append(s.at[:0], s.it.Key()...)
	return s.at, nil
}

// SkipTo leaves out the keys before one, which is given away.
func (s *Scan) SkipTo(key []byte) {
	s.Close()
	s.at = key
}

// Close lets go of the iterator.
func (s *Scan) Close() {
	if s.it != nil {
		_ = s.it.Close() // what it has met was told
		s.it = nil
	}
}

// begin returns an iterator that has looked for the first key from one on; none if that is behind the end.
func (s *Scan) begin(from []byte) (*pebble.Iterator, error) {
	if bytes.Compare(from, s.to) >= 0 {
		return nil, nil
	}
	it, err := s.r.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: s.to})
	if err == nil {
		it.First()
	}
	return it, err
}

// probeBytes is by how many bytes the keys that behindDamage tries are longer than the last one that was found.
const probeBytes = 16

// behindDamage finds the first place behind the last key from which one can go on. Nobody says where a damaged block ends: so keys are taken for
// numbers, and tried in steps that double until one is far enough, and are then halved.
func (s *Scan) behindDamage() []byte {
	size := len(s.at) + probeBytes
	at, step := new(big.Int).SetBytes(s.at), big.NewInt(1)
	at.Lsh(at, 8*probeBytes)
	ahead := func() []byte {
		if next := new(big.Int).Add(at, step); next.BitLen() <= 8*size {
			return next.FillBytes(make([]byte, size))
		}
		return s.to
	}
	for ; s.damagedAt(ahead()); step.Lsh(step, 1) {
		at.Add(at, step)
	}
	for step.BitLen() > 1 {
		if step.Rsh(step, 1); s.damagedAt(ahead()) {
			at.Add(at, step)
		}
	}
	return ahead()
}

func (s *Scan) damagedAt(key []byte) bool {
	it, _ := s.begin(key) // whoever goes on from there hears of it
	return it != nil && errors.Is(Explain(it.Close()), ErrDamaged)
}
