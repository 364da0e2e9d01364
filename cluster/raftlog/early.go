package raftlog

import (
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// early tracks a member's entries that are applied before they are on the disk (oplog.Batch.Early). They are written without a sync, and
// reported to raft as stable as soon as the writes before them are. All writes go through one write-ahead log, so any later sync covers
// them, and a crash loses only the end of the log, which no other node can have seen. owner: worker, except for overdue
type early struct {
	proposed int         // early entries that raft has not yet returned for writing
	unsynced bool        // some are written, and no sync has followed
	overdue  atomic.Bool // they have waited long enough for one, perhaps as deferrable batches
}

// noteEarly counts a proposed entry if all its batches are early and the node has no peers.
func (m *member) noteEarly(batches []oplog.Batch) {
	if m.host.Network == nil && m.log.alone(m.host.Node) && !slices.ContainsFunc(batches, func(b oplog.Batch) bool { return !b.Early }) {
		m.early.proposed++
	}
}

// takeEarly reports whether all entries that raft wants written are early ones.
func (m *member) takeEarly(message *raftpb.Message) bool {
	proposed := m.early.proposed
	m.early.proposed = 0
	return proposed > 0 && proposed == len(message.GetEntries())
}

// appendEarly writes entries without a sync. They reach the disk with the next one.
func (m *member) appendEarly(r *round, list []*raftpb.Entry) {
	m.appendEntries(r.write(m), list)
	if !m.early.unsynced && !r.synced {
		m.early.unsynced = true
		m.worker.deferred.add(m)
	}
}

// syncEarly requests a sync for overdue early entries. A sync needs something to write, so it writes the hard state.
func (m *member) syncEarly(r *round) {
	if m.early.overdue.Swap(false) && m.early.unsynced {
		m.early.unsynced, r.synced = false, true
		m.entries.SetHardState(r.write(m), m.log.hard)
	}
}
