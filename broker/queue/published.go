package queue

import (
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/oplog"
)

// Published visits the messages published in an entry, once per target queue. It is for callers that have lost the machine's state, so it
// includes messages that were settled since or never accepted.
func Published(e *oplog.Entry, visit func(to ID, record oplog.Span)) error {
	for _, b := range e.Batches {
		at := b.At
		err := each(b.Data, func(op Op, command []byte) error {
			begins := at
			if at += uint32(len(command)); op != OpPublish {
				return nil
			}
			var p publish
			if err := p.decode(command[commandHead:], begins+commandHead); err != nil {
				return err
			}
			return p.each(e.Index, visit)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *publish) each(index uint64, visit func(ID, oplog.Span)) error {
	for rest, at := p.records, p.at; len(rest) > 0; {
		if len(rest) < runs.RecordGap || uint64(len(rest)) < runs.RecordGap+uint64(le.Uint32(rest)) {
			return ErrCommand
		}
		length := le.Uint32(rest)
		for i := range len(p.targets) / 8 {
			visit(p.target(i), oplog.Span{Index: index, Offset: at + runs.RecordGap, Length: length})
		}
		rest, at = rest[runs.RecordGap+length:], at+runs.RecordGap+length
	}
	return nil
}
