package entries

import (
	"github.com/cockroachdb/pebble/v2"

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

// Bytes is Store.Bytes of s.
func (c *Cursor) Bytes(s *Store, index uint64) (oplog.Bytes, error) {
	if !c.open || c.of != s { // a single entry is found sooner without an iterator
		c.release()
		c.of = s
		return s.Bytes(index)
	}
	e, found := c.seek(index)
	if !found { // the iterator may be too old for it, or have met damage in other entries
		c.release()
		return s.Bytes(index)
	}
	return s.open(&e)
}

// seek returns an entry, whose data the caller owns.
func (c *Cursor) seek(index uint64) (e Entry, found bool) {
	var err error
	if c.it == nil {
		if c.it, err = c.of.iterator(c.of.store.DB, 0, ^uint64(0)); err != nil {
			return e, false
		}
	}
	if c.of.seek(c.it, index) != nil {
		return e, false
	}
	e, _, err = c.of.entryAt(c.of.store.DB, c.it)
	return e, err == nil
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
