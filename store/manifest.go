package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
)

// manifestState is the state that a directory's manifest describes.
type manifestState struct {
	tables, blobs map[string]uint64 // the live files, with their sizes
	log           uint64            // the oldest file of the write-ahead log that is needed
	next          uint64            // sequence number after the last known write
}

// readManifest reads the manifest that the marker names. Pebble offers no way to list the files it needs before it opens, and afterwards it
// is too late (see blobs.go). The format is Pebble's: a sequence of version edits, each a list of fields that begin with a tag. For a
// manifest with an unknown tag the result is empty.
func readManifest(fs vfs.FS, dir string) (l manifestState, err error) {
	name, err := atomicfs.ReadMarker(fs, dir, manifestMarker)
	if err != nil || name == "" {
		return l, err
	}
	f, err := fs.Open(fs.PathJoin(dir, name))
	if err != nil {
		return l, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	m := manifest{tables: map[levelTable]uint64{}, backing: map[uint64]uint64{}, blobs: map[uint64]uint64{}}
	for records := record.NewReader(f, 0); ; {
		r, err := records.Next()
		var data []byte
		if err == nil {
			data, err = io.ReadAll(r)
		}
		if errors.Is(err, io.EOF) || record.IsInvalidRecord(err) { // the end of what was synced
			return m.live(), nil
		}
		if err != nil {
			return l, err
		}
		if m.data = data; !m.apply() {
			return manifestState{}, nil
		}
	}
}

// manifest accumulates the version edits read so far: files by number, with their sizes.
type manifest struct {
	tables  map[levelTable]uint64
	backing map[uint64]uint64 // tables that back virtual tables
	blobs   map[uint64]uint64
	log     uint64
	last    uint64

	data []byte // unread rest of the current edit
	bad  bool
}

// levelTable identifies a table in a level.
type levelTable struct{ level, number uint64 }

// firstWrite is the sequence number that Pebble begins with.
const firstWrite = 10

func (m *manifest) live() manifestState {
	l := manifestState{tables: map[string]uint64{}, blobs: map[string]uint64{}, log: m.log, next: max(m.last+1, firstWrite)}
	for at, size := range m.tables {
		l.tables[fmt.Sprintf("%06d.sst", at.number)] = size
	}
	for number, size := range m.backing {
		l.tables[fmt.Sprintf("%06d.sst", number)] = size
	}
	for number, size := range m.blobs {
		l.blobs[fmt.Sprintf("%06d.blob", number)] = size
	}
	return l
}

func (m *manifest) number() uint64 {
	n, size := binary.Uvarint(m.data)
	if size <= 0 {
		m.bad, m.data = true, nil
		return 0
	}
	m.data = m.data[size:]
	return n
}

func (m *manifest) numbers(count int) {
	for range count {
		m.number()
	}
}

// text skips count length-prefixed strings.
func (m *manifest) text(count int) {
	for range count {
		if n := m.number(); n <= uint64(len(m.data)) {
			m.data = m.data[n:]
		} else {
			m.bad, m.data = true, nil
		}
	}
}

// apply applies one version edit. It returns false if it cannot parse the edit.
func (m *manifest) apply() bool {
	for len(m.data) > 0 && !m.bad {
		switch field := m.number(); field {
		case 1: // comparer
			m.text(1)
		case 2:
			m.log = m.number()
		case 3, 9: // next file number; obsolete previous log number
			m.number()
		case 4:
			m.last = m.number()
		case 5: // compaction pointer
			m.number()
			m.text(1)
		case 6:
			delete(m.tables, levelTable{m.number(), m.number()})
		case 103, 104:
			m.table(field == 104)
		case 105:
			number := m.number()
			m.backing[number] = m.number()
		case 106:
			delete(m.backing, m.number())
		case 107:
			m.number() // the ID that tables refer to it by
			number := m.number()
			m.blobs[number] = m.number()
			m.numbers(2) // size of its values, time
		case 108:
			m.number()
			delete(m.blobs, m.number())
		default:
			return false
		}
	}
	return !m.bad
}

// table parses a new table. If ranges is set, the table has separate bounds for range keys.
func (m *manifest) table(ranges bool) {
	at := levelTable{m.number(), m.number()}
	size := m.number()
	if !ranges {
		m.text(2) // its first and last key
	} else if len(m.data) > 0 {
		points := m.data[0]&1 != 0
		if m.data = m.data[1:]; points {
			m.text(2)
		}
		m.text(2)
	}
	m.numbers(2) // its first and last sequence number
	part := false
	for !m.bad {
		switch field := m.number(); {
		case field == 1:
			if !part {
				m.tables[at] = size
			}
			return
		case field == 66:
			part = true
			m.number() // number of its backing table
		case field == 69:
			m.number()
			m.numbers(2 * int(min(m.number(), uint64(len(m.data))))) // the blobs that it refers to
		case field < 64, field == 67, field == 68:
			m.text(1)
		default:
			m.bad = true
		}
	}
}
