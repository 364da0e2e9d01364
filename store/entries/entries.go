// Package entries owns what a group keeps on disk: log entries, hard state, snapshots.
//
// The log entry is the message store. An entry is written once. When a snapshot covers it, it stays for as long as some of its bytes are
// live. It is then removed with its neighbours in one range, or packed to its live bytes.
//
//  1. Store.HardState and Store.Last read the hard state and where the log ends.
//  2. Store.AppendTo adds entries to a batch, which the raft layer commits; Store.Range and Store.Get read them back.
//  3. Store.Bytes reads an entry's data, packed or not, for delivery; Cursor.Read only the bytes that are needed.
//  4. Segments tracks the live bytes, and finds the entries that can be freed or packed.
package entries

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
)

// Kind is the type of an entry.
type Kind uint8

// Kinds of entries. A packed entry holds only some stretches of its original data.
const (
	Normal Kind = iota
	ConfChange
	ConfChangeV2
	packed Kind = 0x80
)

// Entry is one item of a group's log.
type Entry struct {
	Index, Term uint64
	Kind        Kind
	Data        []byte
}

// entryHead is the size of the header before an entry's data: kind, term.
const entryHead = 9

// ErrDamaged is store.ErrDamaged: it is returned, wrapped, for stored bytes that differ from what was written.
var ErrDamaged = store.ErrDamaged

// errAbsent is returned, wrapped, for a missing entry. It counts as damage: a restored backup lacks the entries that could not be read.
var errAbsent = fmt.Errorf("%w: %w", ErrDamaged, pebble.ErrNotFound)

// Footprint returns the size on disk of an entry with this many bytes of data.
func Footprint(data int) int { return keys.EntrySize + entryHead + data }

// HardState is raft's own state.
type HardState struct{ Term, Vote, Commit uint64 }

// Store is the entries of one group.
type Store struct {
	// PartBytes is how many bytes of a snapshot are written at a time. Default 1 MiB.
	PartBytes int

	group      uint64
	generation keys.Generation
	store      *store.Store
}

// New returns the entries of a group, in its first generation.
func New(s *store.Store, group uint64) *Store {
	return &Store{group: group, generation: keys.Generation{Group: group}, store: s}
}

// InGeneration returns the entries of the same group in another generation. The current one is that of the newest snapshot: Head.Generation.
func (s *Store) InGeneration(number uint64) *Store {
	other := *s
	other.generation.Number = number
	return &other
}

// NewBatch begins a write.
func (s *Store) NewBatch() *store.Batch { return s.store.NewBatch() }

// WriteLazily applies a batch without a sync. It reaches the disk with the next synced batch.
func (s *Store) WriteLazily(b *store.Batch) { s.store.CommitLazily(b) }

// AppendTo adds a new entry to a batch. Its data is handed over, and must never change again.
func (s *Store) AppendTo(b *store.Batch, e *Entry) {
	var key [32]byte
	var head [entryHead]byte
	b.SetEntry(s.generation.Entry(key[:0], e.Index), appendHead(head[:0], e), e.Data)
}

// replace is AppendTo for an entry that exists.
func (s *Store) replace(b *store.Batch, e *Entry) {
	b.ReplaceEntry(s.generation.Entry(nil, e.Index), appendHead(nil, e), e.Data)
}

func appendHead(dst []byte, e *Entry) []byte {
	return binary.LittleEndian.AppendUint64(append(dst, byte(e.Kind)), e.Term)
}

// TruncateTo adds the removal of the entries from..to (both included) to a batch, as when a new leader has replaced them.
func (s *Store) TruncateTo(b *store.Batch, from, to uint64) {
	lower, upper := s.generation.Entries(from, to+1)
	b.DeleteRange(lower, upper)
}

// SetHardState adds the hard state to a batch.
func (s *Store) SetHardState(b *store.Batch, h HardState) {
	value := binary.LittleEndian.AppendUint64(nil, h.Term)
	value = binary.LittleEndian.AppendUint64(value, h.Vote)
	value = binary.LittleEndian.AppendUint64(value, h.Commit)
	b.Set(keys.HardState(s.group), value)
}

// HardState reads the hard state; ok is false if there is none yet.
func (s *Store) HardState() (h HardState, ok bool, err error) {
	value, ok, err := s.store.Get(keys.HardState(s.group))
	if err != nil || !ok {
		return h, false, err
	}
	if len(value) != 24 {
		return h, false, fmt.Errorf("%w: hard state of group %d", ErrDamaged, s.group)
	}
	return HardState{
		Term:   binary.LittleEndian.Uint64(value),
		Vote:   binary.LittleEndian.Uint64(value[8:]),
		Commit: binary.LittleEndian.Uint64(value[16:]),
	}, true, nil
}

// Last returns index and term of the newest entry; ok is false if there is none.
func (s *Store) Last() (index, term uint64, ok bool, err error) { return s.lastIn(s.store.DB, 0) }

// lastIn is Last for the entries of r from an index on.
func (s *Store) lastIn(r pebble.Reader, from uint64) (index, term uint64, ok bool, err error) {
	err = s.iterate(r, from, ^uint64(0), func(it *pebble.Iterator) error {
		if !it.Last() {
			return nil
		}
		head, err := store.HeadAt(it)
		if err != nil {
			return err
		}
		e, err := parse(it.Key(), head)
		index, term, ok = e.Index, e.Term, err == nil
		return err
	})
	return index, term, ok, s.explain(err)
}

// iterate calls use with an iterator over the entries from <= index < to of r.
func (s *Store) iterate(r pebble.Reader, from, to uint64, use func(*pebble.Iterator) error) error {
	it, err := s.iterator(r, from, to)
	if err != nil {
		return err
	}
	return errors.Join(use(it), it.Error(), it.Close())
}

func (s *Store) iterator(r pebble.Reader, from, to uint64) (*pebble.Iterator, error) {
	lower, upper := s.generation.Entries(from, to)
	return r.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
}

// entryAt returns the current entry of an iterator over r, and its stored value. The caller owns both.
func (s *Store) entryAt(r pebble.Reader, it *pebble.Iterator) (e Entry, value []byte, err error) {
	v, err := s.store.ValueAt(r, it)
	if err == nil {
		value, err = v.Bytes()
	}
	if err != nil {
		return e, nil, err
	}
	e, err = parse(it.Key(), value)
	return e, value, err
}

func (s *Store) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("group %d: %w", s.group, store.Explain(err))
}

// parse decodes a stored entry; its data is borrowed.
func parse(key, value []byte) (Entry, error) {
	index, err := keys.EntryIndex(key)
	if err != nil || len(value) < entryHead {
		return Entry{}, fmt.Errorf("%w: entry at key %x", ErrDamaged, key)
	}
	return decode(index, value), nil
}

// decode is parse for a value that is known to have a head.
func decode(index uint64, value []byte) Entry {
	return Entry{Index: index, Kind: Kind(value[0]), Term: binary.LittleEndian.Uint64(value[1:]), Data: value[entryHead:]}
}

// Get reads one entry as it is stored; the caller owns its data. Use Bytes to read the content of a packed entry.
func (s *Store) Get(index uint64) (Entry, error) {
	key := s.generation.Entry(nil, index)
	value, ok, err := s.store.Get(key)
	if err != nil {
		return Entry{}, fmt.Errorf("group %d, entry %d: %w", s.group, index, err)
	}
	if !ok {
		return Entry{}, fmt.Errorf("group %d, entry %d: %w", s.group, index, errAbsent)
	}
	return parse(key, value)
}

// Range visits the entries from <= index < to in order, until visit returns false. visit may keep their data. A gap is an error.
func (s *Store) Range(from, to uint64, visit func(Entry) bool) error {
	return s.explain(s.iterate(s.store.DB, from, to, func(it *pebble.Iterator) error {
		for want, ok := from, it.First(); ok; want, ok = want+1, it.Next() {
			e, _, err := s.entryAt(s.store.DB, it)
			switch {
			case err != nil:
				return fmt.Errorf("entry %d: %w", want, err)
			case e.Index != want:
				return fmt.Errorf("%w: entry %d is not there", ErrDamaged, want)
			case e.Kind&packed != 0:
				return fmt.Errorf("%w: entry %d is packed, but no snapshot covers it", ErrDamaged, want)
			}
			if !visit(e) {
				break
			}
		}
		return nil
	}))
}

func bug(format string, values ...any) { panic("entries: " + fmt.Sprintf(format, values...)) }
