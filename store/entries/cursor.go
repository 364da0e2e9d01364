package entries

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// Cursor reads several entries, at a fraction of the cost of Store.Bytes if they lie near each other. From Open to Close it may see the
// store as it was at an earlier read, and keeps that state's files and memory. The zero value is closed, and reads each entry by itself.
type Cursor struct {
	open bool
	of   *Store // of the last read
	it   *pebble.Iterator
}

// Open lets the following reads share their work.
func (c *Cursor) Open() { c.open = true }

// Read reads only what an entry of s has of a span, if that costs much less than the whole entry. Otherwise it is Store.Bytes, and
// whole is true.
func (c *Cursor) Read(s *Store, span oplog.Span) (b oplog.Bytes, whole bool, err error) {
	if v, found := c.find(s, span.Index); found {
		if part, ok := readPart(&v, span); ok {
			return part, false, nil
		}
		if e, ok := readWhole(&v, span.Index); ok {
			b, err = s.open(&e)
			return b, true, err
		}
	}
	c.release() // the iterator may be too old for the entry, or have met damage in others
	b, err = s.Bytes(span.Index)
	return b, true, err
}

// find looks an entry up. Store.Bytes tells why one is not found.
func (c *Cursor) find(s *Store, index uint64) (v store.Value, found bool) {
	var err error
	if !c.open || c.of != s { // a single entry is found sooner without an iterator
		c.release()
		c.of = s
		v, found, err = s.store.Lookup(s.generation.Entry(nil, index))
		return v, found && err == nil
	}
	if c.it == nil {
		if c.it, err = s.iterator(s.store.DB, 0, ^uint64(0)); err != nil {
			return v, false
		}
	}
	if s.seek(c.it, index) != nil {
		return v, false
	}
	v, err = s.store.ValueAt(s.store.DB, c.it)
	return v, err == nil
}

func readWhole(v *store.Value, index uint64) (e Entry, ok bool) {
	value, err := v.Bytes()
	if err != nil || len(value) < entryHead {
		return e, false
	}
	return decode(index, value), true
}

// Close releases what the Cursor keeps. It may be opened again.
func (c *Cursor) Close() {
	c.release()
	c.open = false
}

func (c *Cursor) release() {
	if c.it != nil {
		_ = c.it.Close() // its error is that of a read, which was repeated
	}
	c.of, c.it = nil, nil
}
