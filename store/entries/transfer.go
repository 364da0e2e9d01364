package entries

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
)

// The format in which a group's state at one moment is sent to another member: the newest snapshot, and the remaining entries that it
// covers, whole or packed, as they are stored.
//
// The bytes, little endian: the length of the snapshot's head (4 bytes) and the head; then records, each of which begins with a type byte:
//
//	p  part of the snapshot: length 4 bytes, the bytes; in order
//	e  entry: index 8, length 4 bytes, the stored value; in order, after all parts
//	z  the end: CRC-32C of everything before it, 4 bytes
const (
	recordPart  = 'p'
	recordEntry = 'e'
	recordEnd   = 'z'
)

// recordMax exceeds the size of any valid record. A receiver treats a larger length as damage.
const recordMax = 1 << 30

// errTransfer is returned, wrapped, for malformed bytes from another member.
var errTransfer = errors.New("not what a member sends of a group")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// View is a consistent view of a group at one moment. Later changes do not show.
type View struct {
	Head Head // of the newest snapshot
	// Skip is asked when the entries from <= index < to cannot be read. If it returns nil, Send leaves them out. Unset, damage ends Send.
	Skip    func(from, to uint64, damage error) error
	entries *Store
	at      *store.Snapshot
}

// View returns a view of the group's current state; ok is false while it has no snapshot. The view must be closed.
func (s *Store) View() (v *View, ok bool, err error) {
	v = &View{at: s.store.Snapshot()}
	head, ok, err := s.headIn(v.at)
	if err != nil || !ok {
		return nil, false, errors.Join(err, v.at.Close())
	}
	v.Head, v.entries = head, s.InGeneration(head.Generation)
	return v, true, nil
}

// Close releases the view.
func (v *View) Close() error { return v.at.Close() }

// SendBytes is the usual size of a write of View.Send.
const SendBytes = 64 << 10

// Send writes the whole view to w.
func (v *View) Send(w io.Writer) error {
	buffered := bufio.NewWriterSize(w, SendBytes)
	s := &sender{w: buffered, sum: crc32.New(castagnoli)}
	head := v.Head
	head.Generation = 0 // the receiver has its own
	s.lengthAnd(head.append(nil))
	for part := range v.Head.Parts {
		data, ok, err := store.GetIn(v.at, v.entries.generation.SnapshotPart(v.Head.Index, part))
		if err == nil && !ok {
			err = fmt.Errorf("%w: group %d lacks part %d of snapshot %d", ErrDamaged, v.entries.group, part, v.Head.Index)
		}
		if err != nil {
			return err
		}
		s.write([]byte{recordPart})
		s.lengthAnd(data)
		if s.err != nil {
			return s.err
		}
	}
	if err := v.sendEntries(s); err != nil {
		return err
	}
	s.write([]byte{recordEnd})
	s.write(binary.LittleEndian.AppendUint32(nil, s.sum.Sum32()))
	return errors.Join(s.err, buffered.Flush())
}

func (v *View) sendEntries(s *sender) error {
	lower, upper := v.entries.generation.Entries(0, v.Head.Index+1)
	scan := v.entries.store.NewScan(v.at, lower, upper)
	defer scan.Close()
	for from := uint64(0); s.err == nil; {
		index, value, err := v.nextEntry(scan, from)
		if err != nil || value == nil {
			return v.entries.explain(err)
		}
		s.write(binary.LittleEndian.AppendUint64([]byte{recordEntry}, index))
		s.lengthAnd(value)
		from = index + 1
	}
	return s.err
}

// nextEntry returns the next readable entry, at from or later, and its stored value, which is borrowed; nil at the end.
func (v *View) nextEntry(scan *store.Scan, from uint64) (index uint64, value []byte, err error) {
	var damage error
	for {
		e := Entry{Index: v.Head.Index + 1}
		key, value, err := scan.Next()
		if key != nil && err == nil {
			e, err = parse(key, value)
		}
		switch {
		case err == nil && damage != nil:
			return e.Index, value, v.Skip(from, e.Index, damage)
		case v.Skip == nil || !errors.Is(err, ErrDamaged):
			return e.Index, value, err
		case damage == nil: // a failing disk is slow: do not look for the end of the damage in vain
			damage = err
			if err := v.Skip(from, from+1, damage); err != nil {
				return 0, nil, err
			}
		}
	}
}

// CheckTail reads the entries after the newest snapshot, or all if there is none, and writes their stored values to w.
func (s *Store) CheckTail(w io.Writer) error {
	at := s.store.Snapshot()
	defer func() { _ = at.Close() }() // read only
	head, _, err := s.headIn(at)
	if err != nil {
		return err
	}
	return s.explain(s.InGeneration(head.Generation).iterate(at, head.Index+1, ^uint64(0), func(it *pebble.Iterator) error {
		for ok := it.First(); ok; ok = it.Next() {
			_, value, err := s.entryAt(at, it)
			if err == nil {
				_, err = w.Write(value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}))
}

// sender writes and checksums, until the first error.
type sender struct {
	w   io.Writer
	sum hash.Hash32
	err error
}

func (s *sender) write(p []byte) {
	if s.err == nil {
		_, _ = s.sum.Write(p)
		_, s.err = s.w.Write(p)
	}
}

func (s *sender) lengthAnd(p []byte) {
	s.write(binary.LittleEndian.AppendUint32(nil, uint32(len(p))))
	s.write(p)
}

// Take reads the output of Send and writes it, piece by piece, to this generation, which must not be in use yet. The returned head names
// the generation, and has the sizes of the entries on this disk. The generation becomes current when the head is passed to PlaceTo. proceed
// is called before each piece is written, and may abort with an error.
func (s *Store) Take(r io.Reader, proceed func() error) (Head, error) {
	t := &receiver{r: bufio.NewReaderSize(r, 64<<10), sum: crc32.New(castagnoli), into: s, proceed: proceed}
	err := t.run()
	if err != nil && t.batch != nil {
		t.batch.Close()
	}
	if err == nil {
		err = errors.Join(t.flush(), t.atEnd())
	}
	if err != nil {
		err = fmt.Errorf("group %d: %w", s.group, err)
	}
	return t.head, err
}

// receiver reads records and stores their content.
type receiver struct {
	r       *bufio.Reader
	sum     hash.Hash32
	into    *Store
	proceed func() error
	batch   *store.Batch
	head    Head
	parts   uint32
	last    uint64 // index of the last entry
	segment int
}

// takeRound is how many bytes are written at a time.
const takeRound = 1 << 20

func (t *receiver) run() error {
	data, err := t.record()
	if err == nil {
		err = t.head.parse(data)
	}
	if err != nil {
		return err
	}
	t.head.Generation = t.into.generation.Number
	for i := range t.head.Segments {
		t.head.Segments[i].Bytes = 0
	}
	for {
		kind, err := t.read(1)
		if err != nil {
			return err
		}
		switch kind[0] {
		case recordPart:
			err = t.takePart()
		case recordEntry:
			err = t.takeEntry()
		case recordEnd:
			return t.end()
		default:
			err = fmt.Errorf("%w: a record of kind %d", errTransfer, kind[0])
		}
		if err == nil && t.batch != nil && t.batch.Len() >= takeRound {
			err = t.flush()
		}
		if err != nil {
			return err
		}
	}
}

func (t *receiver) read(n int) ([]byte, error) {
	data := make([]byte, n)
	if _, err := io.ReadFull(t.r, data); err != nil {
		return nil, noEOF(err)
	}
	_, _ = t.sum.Write(data)
	return data, nil
}

func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (t *receiver) record() ([]byte, error) {
	length, err := t.read(4)
	if err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(length)
	if n > recordMax {
		return nil, fmt.Errorf("%w: a record of %d bytes", errTransfer, n)
	}
	return t.read(int(n))
}

// write returns the pending batch.
func (t *receiver) write() *store.Batch {
	if t.batch == nil {
		t.batch = t.into.NewBatch()
	}
	return t.batch
}

func (t *receiver) takePart() error {
	data, err := t.record()
	if err == nil {
		t.write().Set(t.into.generation.SnapshotPart(t.head.Index, t.parts), data)
		t.parts++
	}
	return err
}

func (t *receiver) takeEntry() error {
	at, err := t.read(8)
	if err != nil {
		return err
	}
	value, err := t.record()
	if err != nil {
		return err
	}
	index := binary.LittleEndian.Uint64(at)
	list := t.head.Segments
	for t.segment < len(list) && list[t.segment].Last < index {
		t.segment++
	}
	if index <= t.last || t.segment == len(list) || index < list[t.segment].First || len(value) < entryHead {
		return fmt.Errorf("%w: entry %d", errTransfer, index)
	}
	t.last = index
	list[t.segment].Bytes += int64(Footprint(len(value) - entryHead))
	t.write().SetEntry(t.into.generation.Entry(nil, index), value[:entryHead], value[entryHead:])
	return nil
}

func (t *receiver) end() error {
	want := t.sum.Sum32()
	sum, err := t.read(4)
	switch {
	case err != nil:
		return err
	case binary.LittleEndian.Uint32(sum) != want:
		return fmt.Errorf("%w: the sum is wrong", errTransfer)
	case t.parts != t.head.Parts:
		return fmt.Errorf("%w: %d parts of %d", errTransfer, t.parts, t.head.Parts)
	}
	return nil
}

// flush writes the pending batch without a sync: nothing refers to it yet.
func (t *receiver) flush() error {
	if t.batch == nil {
		return nil
	}
	if err := t.proceed(); err != nil {
		return err
	}
	t.into.store.CommitLazily(t.batch)
	t.batch = nil
	return nil
}

// atEnd reads to the end of the stream, which reports whether the stream was complete.
func (t *receiver) atEnd() error {
	switch _, err := t.r.ReadByte(); {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("%w: there is more behind the end", errTransfer)
}

// PlaceTo adds to a batch the head that makes a written snapshot the newest. Other generations become obsolete.
func (s *Store) PlaceTo(b *store.Batch, head *Head) {
	b.Set(keys.SnapshotHead(s.group), head.append(nil))
}
