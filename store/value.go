package store

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/values"
)

// Value is the value of a key as Pebble had it. What it has in the value log is not read yet.
type Value struct {
	store       *Store
	in          pebble.Reader
	key, stored []byte
}

// Lookup finds the value of a key, which must not change while the Value is used. ok is false if there is no such key.
func (s *Store) Lookup(key []byte) (v Value, ok bool, err error) {
	stored, ok, err := GetIn(s.DB, key)
	return Value{store: s, in: s.DB, key: key, stored: stored}, ok, err
}

// ValueAt returns the value that an iterator over r is at. It can be used until the iterator moves.
func (s *Store) ValueAt(r pebble.Reader, it *pebble.Iterator) (Value, error) {
	stored, err := it.ValueAndErr()
	return Value{store: s, in: r, key: it.Key(), stored: bytes.Clone(stored)}, Explain(err)
}

// Bytes returns the whole value, which the caller owns. Unless it was found in a Snapshot, an entry that was removed since may yield an
// ErrDamaged that is also pebble.ErrNotFound.
func (v *Value) Bytes() ([]byte, error) { return v.store.resolve(v.in, v.key, v.stored) }

// InParts returns the head of an entry, the length of its data, and the size of the blocks that Part reads. ok is false if it cannot.
func (v *Value) InParts() (head []byte, length, block int64, ok bool) {
	ref, _ := parseRef(v.key, v.stored)
	return ref.head, int64(ref.Length), values.BlockSize(ref.Length), len(ref.sums) > 0
}

// Part returns the bytes from..to of an entry's data, without to. The caller owns them. If they cannot be read, Bytes tells why.
func (v *Value) Part(from, to int64) (part []byte, ok bool) {
	ref, _ := parseRef(v.key, v.stored)
	part, err := v.store.values.ReadPart(ref.Ref, ref.sums, from, to)
	return part, err == nil
}

// resolve returns the value of a key, for which r had stored. Nothing keeps the value log from dropping a value while it is looked up, so
// one that cannot be read is damaged only if r still refers to it.
func (s *Store) resolve(r pebble.Reader, key, stored []byte) ([]byte, error) {
	for {
		ref, ok := parseRef(key, stored)
		if !ok {
			return stored, nil
		}
		value := make([]byte, len(ref.head)+int(ref.Length))
		damage := Explain(s.values.Read(ref.Ref, value[copy(value, ref.head):]))
		if damage == nil {
			return value, nil
		}
		if !errors.Is(damage, ErrDamaged) {
			return nil, damage
		}
		now, there, err := GetIn(r, key)
		switch {
		case err != nil:
			return nil, err
		case !there:
			return nil, fmt.Errorf("%w: %w", damage, pebble.ErrNotFound)
		case bytes.Equal(now, stored):
			s.disk.blobs.onDamage(damage)
			return nil, damage
		}
		stored = now
	}
}
