package raftlog

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// Raft copies whatever is proposed. So a sole member proposes one byte in place of a long entry, and puts the data in when raft returns the
// entry to be written, later in the same round. With other members this would mislead raft about the bytes that it has sent them.

// withholdFrom is the size from which a batch that fills an entry by itself is withheld.
const withholdFrom = 32 << 10

// placeholder is proposed for a withheld entry. No entry is that short.
var placeholder = []byte{0}

// withholds reports whether the entry of these batches is to be withheld from raft.
func (m *member) withholds(batches []oplog.Batch) bool {
	return len(batches) == 1 && len(batches[0].Data) >= withholdFrom && m.log.alone(m.host.Node)
}

// proposeWithheld is proposeEntry without raft's copy.
func (m *member) proposeWithheld(batches []oplog.Batch) error {
	err := m.raft.Propose(placeholder)
	if err == nil {
		m.withheld = append(m.withheld, oplog.AppendEntry(nil, m.time.stamp(), batches))
	}
	return err
}

// fillWithheld replaces the placeholders among entries that are about to be written. Raft's own log holds the same entries.
func (m *member) fillWithheld(list []*raftpb.Entry) {
	rest := m.withheld
	for _, e := range list {
		if len(rest) > 0 && e.GetType() == raftpb.EntryNormal && len(e.GetData()) == len(placeholder) {
			e.Data, rest = rest[0], rest[1:]
		}
	}
	if len(rest) > 0 {
		bug("group %d: raft has not returned %d entries", m.group, len(rest))
	}
	clear(m.withheld)
	m.withheld = m.withheld[:0]
}
