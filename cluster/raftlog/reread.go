package raftlog

import "go.etcd.io/raft/v3/raftpb"

// reread holds what raft asks for at each heartbeat response while a large entry travels to a lagging member: that entry, and the term of
// the one before. Reading them from the disk each time would keep the worker from all its groups. Only committed entries are held, since
// these never change. owner: worker
type reread struct {
	entry       *raftpb.Entry // too large to share a message
	idle        int           // ticks since it was last asked for
	index, term uint64        // of the entry that was last read for its term
}

// noteRead keeps an entry from the disk if it exceeds maxSize by itself, and returns it.
func (l *raftLog) noteRead(e *raftpb.Entry, maxSize uint64) *raftpb.Entry {
	if uint64(len(e.GetData())) > maxSize && e.GetIndex() <= l.handed {
		l.reread.entry, l.reread.idle = e, 0
	}
	return e
}

// oversize returns the held entry if lo <= index < hi and it exceeds maxSize, otherwise nil.
func (r *reread) oversize(lo, hi, maxSize uint64) *raftpb.Entry {
	if uint64(len(r.entry.GetData())) <= maxSize || r.entry.GetIndex() < lo || r.entry.GetIndex() >= hi {
		return nil
	}
	r.idle = 0
	return r.entry
}

// tick drops an entry that is no longer asked for.
func (r *reread) tick() {
	if r.idle++; r.idle > electionTicks {
		r.entry = nil
	}
}
