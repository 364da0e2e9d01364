package store

import (
	"bytes"
	"errors"
	"math/big"

	"github.com/cockroachdb/pebble/v2"
)

// KeyScan reads a range of keys, and continues past damage. A Pebble iterator stops at the first key or value that it cannot read, and may
// stay there even after a seek, so KeyScan replaces the iterator.
type KeyScan struct {
	r      pebble.Reader
	at, to []byte // the last key found, or the start; the end
	it     *pebble.Iterator
}

// NewKeyScan reads the keys from <= key < to of r. The KeyScan must be closed.
func NewKeyScan(r pebble.Reader, from, to []byte) *KeyScan {
	return &KeyScan{r: r, at: bytes.Clone(from), to: to}
}

// Scan is a KeyScan that reads values too.
type Scan struct {
	*KeyScan
	store *Store
}

// NewScan is NewKeyScan for a Snapshot of the store, or its database.
func (s *Store) NewScan(r pebble.Reader, from, to []byte) *Scan {
	return &Scan{NewKeyScan(r, from, to), s}
}

// Next returns a key and its value, borrowed until the next call. A nil key with a nil error marks the end. The caller may continue after
// ErrDamaged. With a key, that error concerns one value; without, any number of keys.
func (s *Scan) Next() (key, value []byte, err error) {
	if key, err = s.NextKey(); key != nil {
		if value, err = s.it.ValueAndErr(); err != nil {
			s.SkipTo(append(bytes.Clone(key), 0)) // afterDamage would also skip damaged keys that follow, and not report them
		} else {
			value, err = s.store.resolve(s.r, key, value)
		}
	}
	return key, value, Explain(err)
}

// NextKey is Scan.Next without the value.
func (s *KeyScan) NextKey() (key []byte, err error) {
	if s.it != nil && s.it.Error() != nil {
		s.SkipTo(s.afterDamage())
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

// SkipTo skips the keys before key, which is handed over.
func (s *KeyScan) SkipTo(key []byte) {
	s.Close()
	s.at = key
}

// Close releases the iterator.
func (s *KeyScan) Close() {
	if s.it != nil {
		_ = s.it.Close() // its error was already returned
		s.it = nil
	}
}

// begin returns an iterator positioned at the first key >= from; nil if from is at or past the end.
func (s *KeyScan) begin(from []byte) (*pebble.Iterator, error) {
	if bytes.Compare(from, s.to) >= 0 {
		return nil, nil
	}
	it, err := s.r.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: s.to})
	if err == nil {
		it.First()
	}
	return it, err
}

// probeBytes is how much longer the keys that afterDamage probes are than the last key found.
const probeBytes = 16

// afterDamage finds the first position after the last key from which reading can continue. Pebble does not report where a damaged block
// ends. So keys are treated as numbers, and searched with steps that double until one passes the damage, and then halve.
func (s *KeyScan) afterDamage() []byte {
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

func (s *KeyScan) damagedAt(key []byte) bool {
	it, _ := s.begin(key) // the begin that resumes there reports the error
	return it != nil && errors.Is(Explain(it.Close()), ErrDamaged)
}
