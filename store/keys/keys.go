// Package keys owns the layout of a data directory: all keys, in one place.
//
// Numbers in keys are big endian, so that they sort; numbers in values are little endian.
//
//	key                               value
//	v                                 format version, 4 bytes
//	l                                 number of the first session of the node's newest life, or a higher one: see store.Store.RaiseMark, 8 bytes
//	t                                 the newest life that has served, 8 bytes, and the newest format its program knew, 4 bytes
//	n                                 identity of the node, JSON
//	M                                 revision of the newest metadata transaction, 8 bytes
//	m NAME                            a metadata pair: revision of its last change, 8 bytes, then the value
//	m                                 never has a value; it is deleted to have something to sync: see store.Store.Sync
//	f FILE(8) ENTRY                   which entries may refer to a file of the value log: see store.extent. ENTRY is their key without the index
//	g GROUP(8) h                      raft hard state: term, vote, commit, 8 bytes each
//	g GROUP(8) s                      newest snapshot: see entries.Head
//	g GROUP(8) c                      how the group began here: see entries.Beginning
//	g GROUP(8) r                      era of this copy, 8 bytes; absent in the first era: see entries.Store.Era
//	g GROUP(8) S INDEX(8) PART(4)     a part of the snapshot taken at INDEX
//	g GROUP(8) e INDEX(8)             a log entry: see entries. The data of a long one is in the value log: see store.refMarker
//	g GROUP(8) x GEN(8) S INDEX(8) PART(4)
//	g GROUP(8) x GEN(8) e INDEX(8)    the same in a later generation, begun by a snapshot from another member
//
// The newest snapshot names a group's current generation. Other generations are never read, and the next start removes them.
//
// Package format lists the format versions. Version 1 had no packed entries.
//
// In addition to Pebble's files the directory holds those of package values, and SyncedFile, which records up to which write the write-ahead
// log was synced: see store.syncedMark. While files are being set aside it also holds setting-aside.json, which lists them: see store.SetAside.
package keys

import (
	"encoding/binary"
	"errors"
)

// SyncedFile is the name of the file with the synced mark.
const SyncedFile = "synced"

var (
	// FormatVersion is the key of the format version.
	FormatVersion = []byte("v")
	// Identity is the key of the node's identity.
	Identity = []byte("n")
	// Life is the key of the number of the first session of the node's newest life, or of a higher number.
	Life = []byte("l")
	// Tried is the key of the newest life that has served.
	Tried = []byte("t")
	// MetaRevision is the key of the newest metadata revision.
	MetaRevision = []byte("M")
	// MetaPrefix is the prefix of all metadata keys.
	MetaPrefix = []byte("m")
	// MetaEnd is the exclusive upper bound of the metadata keys.
	MetaEnd = []byte("n")
)

const (
	extentPrefix  = 'f'
	groupPrefix   = 'g'
	hardState     = 'h'
	snapshotHead  = 's'
	snapshotParts = 'S'
	entry         = 'e'
	beginning     = 'c'
	era           = 'r'
	generation    = 'x'

	groupSize      = 10
	generationSize = 9 // extra key bytes in generations after the first
	// EntrySize is the length of an entry's key.
	EntrySize = groupSize + 8
)

// ErrKey is returned for a key that does not have the expected shape.
var ErrKey = errors.New("keys: not a key of this kind")

// Meta is the key of a metadata pair.
func Meta(name string) []byte { return append(append([]byte{}, MetaPrefix...), name...) }

// MetaName undoes Meta.
func MetaName(key []byte) string { return string(key[len(MetaPrefix):]) }

func group(dst []byte, id uint64, kind byte) []byte {
	return append(binary.BigEndian.AppendUint64(append(dst, groupPrefix), id), kind)
}

// HardState is the key of a group's hard state.
func HardState(id uint64) []byte { return group(nil, id, hardState) }

// SnapshotHead is the key of the head of a group's newest snapshot.
func SnapshotHead(id uint64) []byte { return group(nil, id, snapshotHead) }

// Beginning is the key of how a group began on this node.
func Beginning(id uint64) []byte { return group(nil, id, beginning) }

// Era is the key of the era that a group's other keys belong to.
func Era(id uint64) []byte { return group(nil, id, era) }

// Generation is the key range that holds a group's entries and snapshots. A group begins with Number 0; each snapshot that is installed
// from another member begins a new generation, and the old one is deleted afterwards.
type Generation struct{ Group, Number uint64 }

func (s Generation) prefix(dst []byte, kind byte) []byte {
	if s.Number == 0 {
		return group(dst, s.Group, kind)
	}
	return append(binary.BigEndian.AppendUint64(group(dst, s.Group, generation), s.Number), kind)
}

// SnapshotPart is the key of one part of a snapshot.
func (s Generation) SnapshotPart(index uint64, part uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(s.prefix(nil, snapshotParts), index), part)
}

// Snapshot returns the bounds of all parts of a snapshot.
func (s Generation) Snapshot(index uint64) (from, to []byte) {
	return binary.BigEndian.AppendUint64(s.prefix(nil, snapshotParts), index),
		binary.BigEndian.AppendUint64(s.prefix(nil, snapshotParts), index+1)
}

// Entry appends the key of a log entry to dst.
func (s Generation) Entry(dst []byte, index uint64) []byte {
	return binary.BigEndian.AppendUint64(s.prefix(dst, entry), index)
}

// Entries returns the bounds of the entries from <= index < to.
func (s Generation) Entries(from, to uint64) (lower, upper []byte) {
	return s.Entry(nil, from), s.Entry(nil, to)
}

// Bounds returns the key ranges, as pairs of bounds, that make up the generation.
func (s Generation) Bounds() [][2][]byte {
	if s.Number == 0 {
		return [][2][]byte{{s.prefix(nil, snapshotParts), s.prefix(nil, snapshotParts+1)}, {s.prefix(nil, entry), s.prefix(nil, entry+1)}}
	}
	return [][2][]byte{{Generations(s.Group, s.Number), Generations(s.Group, s.Number+1)}}
}

// Generations returns the lower bound of a group's generations numbered from and higher. from must not be 0.
func Generations(id, from uint64) []byte {
	return binary.BigEndian.AppendUint64(group(nil, id, generation), from)
}

// GenerationsEnd returns the exclusive upper bound of a group's generations.
func GenerationsEnd(id uint64) []byte { return group(nil, id, generation+1) }

// GenerationNumber returns the generation that a key belongs to. It returns ErrKey for the first generation.
func GenerationNumber(key []byte) (number uint64, err error) {
	if len(key) < groupSize+generationSize || key[0] != groupPrefix || key[groupSize-1] != generation {
		return 0, ErrKey
	}
	return binary.BigEndian.Uint64(key[groupSize:]), nil
}

// EntryIndex undoes Entry, in any generation.
func EntryIndex(key []byte) (uint64, error) {
	at := groupSize - 1
	if len(key) == EntrySize+generationSize && key[at] == generation {
		at += generationSize
	} else if len(key) != EntrySize {
		return 0, ErrKey
	}
	if key[0] != groupPrefix || key[at] != entry {
		return 0, ErrKey
	}
	return binary.BigEndian.Uint64(key[at+1:]), nil
}

// IsEntry reports whether a key is that of a log entry.
func IsEntry(key []byte) bool {
	_, err := EntryIndex(key)
	return err == nil
}

// SplitEntry returns what the key of an entry shares with the others of its generation, and its index.
func SplitEntry(key []byte) (prefix []byte, index uint64) {
	at := len(key) - 8
	return key[:at:at], binary.BigEndian.Uint64(key[at:])
}

// EntryOf undoes SplitEntry.
func EntryOf(prefix []byte, index uint64) []byte {
	return binary.BigEndian.AppendUint64(prefix[:len(prefix):len(prefix)], index)
}

// Extent is the key of the entries with a prefix that may refer to a file of the value log.
func Extent(file uint64, prefix []byte) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{extentPrefix}, file), prefix...)
}

// ParseExtent undoes Extent.
func ParseExtent(key []byte) (file uint64, prefix []byte, ok bool) {
	if len(key) < 9 || key[0] != extentPrefix || !IsEntry(EntryOf(key[9:], 0)) {
		return 0, nil, false
	}
	return binary.BigEndian.Uint64(key[1:]), key[9:], true
}

// Extents returns the bounds of the keys of all extents.
func Extents() (from, to []byte) { return []byte{extentPrefix}, []byte{extentPrefix + 1} }

// NextGroup returns the group that a key belongs to, and the key at which to look for the next group; ok is false if it belongs to none.
func NextGroup(key []byte) (id uint64, next []byte, ok bool) {
	if len(key) < groupSize || key[0] != groupPrefix {
		return 0, nil, false
	}
	id = binary.BigEndian.Uint64(key[1:])
	if id == ^uint64(0) {
		return id, []byte{groupPrefix + 1}, true
	}
	return id, binary.BigEndian.AppendUint64([]byte{groupPrefix}, id+1), true
}

// Groups returns the bounds of the keys of all groups.
func Groups() (from, to []byte) { return []byte{groupPrefix}, []byte{groupPrefix + 1} }

// Group returns the bounds of all keys of a group.
func Group(id uint64) (from, to []byte) { return group(nil, id, 0), group(nil, id, 0xff) }
