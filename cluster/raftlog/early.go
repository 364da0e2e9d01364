package raftlog

import (
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// early is what a member knows of entries that are applied before they are on the disk (oplog.Batch.Early). They are written without a sync, and
// raft hears that they are stable as soon as the writes before them are. Since all writes go through one write-ahead log, any later sync covers them,
// and a crash takes back only the end of the log. No other node can have seen that. owner: worker, but for overdue
type early struct {
	proposed int         // entries of this kind that raft has not handed back yet
	unsynced bool        // some are written, and no sync has followed
	overdue  atomic.Bool // they have waited long enough for one
}

// noteEarly looks at the batches of an entry that was proposed.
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

// appendEarly writes entries that ride with the next sync.
func (m *member) appendEarly(r *round, list []*raftpb.Entry) {
	m.appendEntries(r.write(m), list)
	if !m.early.unsynced && !r.synced {
		m.early.unsynced = true
		m.early.overdue.Store(false)
		m.worker.deferred.add(m)
	}
}

// syncEarly asks for a sync if none has come by itself. A sync needs something to write, and the hard state will do.
func (m *member) syncEarly(r *round) {
	if m.early.unsynced && m.early.overdue.Load() {
		m.early.unsynced, r.synced = false, true
		m.entries.SetHardState(r.write(m), m.log.hard)
	}
}
