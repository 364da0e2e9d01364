package raftlog

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// bulkReader reads from the disk beside the applier. It bypasses the cache, which is for messages about to be delivered, and keeps only what
// it read last.
type bulkReader struct {
	member  *member
	from    *entries.Store
	density *density // nil until the first read

	index uint64 // of the last read
	last  oplog.Bytes
	whole bool  // last is the entire entry
	time  int64 // of the entry
}

func (a *applier) reader() oplog.Reader { return (&bulkReader{member: a.member, from: a.entries}).read }

// read is an oplog.Reader.
func (r *bulkReader) read(s oplog.Span) (data []byte, ms int64, err error) {
	if s.Index != r.index || !r.whole {
		err = r.load(s)
	}
	if err == nil {
		data, err = r.last.Read(s.Offset, s.Length)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("group %d, entry %d: %w", r.member.group, s.Index, err)
	}
	return data, r.time, nil
}

// load reads a span from the disk, by itself or with its entry.
func (r *bulkReader) load(s oplog.Span) error {
	if r.density == nil {
		r.density = &density{}
	}
	b, whole, err := new(entries.Cursor).Read(r.from, r.density.plan(s))
	if errors.Is(err, pebble.ErrNotFound) { // already freed
		return oplog.ErrGone
	}
	if err != nil {
		r.member.damaged(err)
		return damage(err)
	}
	if r.last, r.whole = b, whole; s.Index != r.index {
		r.index = s.Index
		r.time = oplog.TimeOf(r.readHead)
	}
	return nil
}

// readHead reads the first bytes of the entry of the last read.
func (r *bulkReader) readHead(offset, length uint32) ([]byte, error) {
	if r.whole {
		return r.last.Read(offset, length)
	}
	b, _, err := new(entries.Cursor).Read(r.from, oplog.Span{Index: r.index, Offset: offset, Length: length})
	if err != nil {
		return nil, err
	}
	return b.Read(offset, length)
}
