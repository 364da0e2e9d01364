package raftlog

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// reread holds what raft asks for at each heartbeat response while it probes a lagging member: the probe's entries, and the term of the
// one before. Reading them from the disk each time would keep the worker from all its groups. Only committed entries are held, since
// these never change. owner: worker
type reread struct {
	entry       *raftpb.Entry   // too large to share a message
	full        []*raftpb.Entry // the last that filled a message
	maxSize     uint64          // of that message
	idle        int             // ticks since entries were last asked for
	index, term uint64          // of the entry that was last read for its term
}

// noteRead keeps an entry from the disk if it exceeds maxSize by itself, and returns it.
func (l *raftLog) noteRead(e *raftpb.Entry, maxSize uint64) *raftpb.Entry {
	if uint64(len(e.GetData())) > maxSize && e.GetIndex() <= l.handed {
		l.reread.entry, l.reread.idle = e, 0
	}
	return e
}

// noteFull keeps entries from the disk that fill a message, and returns them.
func (l *raftLog) noteFull(list []*raftpb.Entry, maxSize uint64) []*raftpb.Entry {
	if len(list) > 0 && list[len(list)-1].GetIndex() <= l.handed {
		l.reread.full, l.reread.maxSize, l.reread.idle = slices.Clip(list), maxSize, 0
	}
	return list
}

// repeated returns the entries of the last full message if they are asked for again, otherwise nil.
func (r *reread) repeated(lo, hi, maxSize uint64) []*raftpb.Entry {
	if len(r.full) == 0 || r.full[0].GetIndex() != lo || lo+uint64(len(r.full)) > hi || maxSize != r.maxSize {
		return nil
	}
	r.idle = 0
	return r.full
}

// last returns the last entry of the last full message, whose term the next message needs; nil if there is none.
func (r *reread) last() *raftpb.Entry {
	if len(r.full) == 0 {
		return nil
	}
	return r.full[len(r.full)-1]
}

// oversize returns the held entry if lo <= index < hi and it exceeds maxSize, otherwise nil.
func (r *reread) oversize(lo, hi, maxSize uint64) *raftpb.Entry {
	if uint64(len(r.entry.GetData())) <= maxSize || r.entry.GetIndex() < lo || r.entry.GetIndex() >= hi {
		return nil
	}
	r.idle = 0
	return r.entry
}

// tick drops entries that are no longer asked for.
func (r *reread) tick() {
	if r.idle++; r.idle > electionTicks {
		r.entry, r.full = nil, nil
	}
}
