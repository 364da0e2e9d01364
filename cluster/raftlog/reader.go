package raftlog

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/oplog"
)

// reader returns a Reader for bulk reads from the disk. It bypasses the cache, which is for messages about to be delivered, and keeps only
// the entry that it read last.
func (a *applier) reader() oplog.Reader {
	from, group := a.entries, a.member.group
	var index uint64
	var last oplog.Bytes
	return func(s oplog.Span) ([]byte, int64, error) {
		if s.Index != index {
			b, err := from.Bytes(s.Index)
			if errors.Is(err, pebble.ErrNotFound) { // already freed
				err = oplog.ErrGone
			}
			if err != nil {
				a.member.damaged(err)
				return nil, 0, fmt.Errorf("group %d, entry %d: %w", group, s.Index, damage(err))
			}
			index, last = s.Index, b
		}
		data, err := last.Read(s.Offset, s.Length)
		if err != nil {
			return nil, 0, fmt.Errorf("group %d, entry %d: %w", group, s.Index, err)
		}
		return data, oplog.TimeOf(last.Read), nil
	}
}
