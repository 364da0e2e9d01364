package raftlog

import (
	"sync/atomic"
	"time"
)

// progress holds the monitoring counters of a group's log. The worker and the applier write them, others read.
type progress struct {
	term, written      atomic.Uint64 // newest term; index of the newest entry that is on the disk
	snapshot           atomic.Uint64 // index of the newest snapshot
	latency            atomic.Int64  // nanoseconds from writing an entry to its commit, latest sample
	committed, applied atomic.Uint64 // indexes
	entries, bytes     atomic.Uint64 // applied since the log was opened
	coldReads          atomic.Uint64 // of entries that were not in memory
	state              atomic.Int64  // size of the machine's state: see applier.tellState
	grown              atomic.Int64  // by how much that exceeds its snapshot
}

// Progress holds the monitoring counters of a group's log.
type Progress struct {
	Group              uint64
	Term               uint64
	Written            uint64        // index of the newest entry that is on the disk
	Snapshot           uint64        // index of the newest snapshot
	Latency            time.Duration // from writing an entry to its commit, latest sample; only on the leader
	Committed, Applied uint64        // indexes of the newest such entries
	Entries, Bytes     uint64        // that were applied since the log was opened
	ColdReads          uint64        // of entries that were not in memory
}

// Progress returns the counters of the open groups, in no order. It does not block.
func (h *Host) Progress() []Progress {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := make([]Progress, 0, len(h.open))
	for group, m := range h.open {
		p := &m.applier.progress
		applied := p.applied.Load() // read first, so that it never exceeds committed
		list = append(list, Progress{
			Group: group, Term: p.term.Load(), Committed: p.committed.Load(), Applied: applied, Written: p.written.Load(),
			Snapshot: p.snapshot.Load(), Latency: time.Duration(p.latency.Load()), Entries: p.entries.Load(), Bytes: p.bytes.Load(),
			ColdReads: p.coldReads.Load(),
		})
	}
	return list
}

// HeldBytes returns the approximate size of the entries of all groups.
func (h *Host) HeldBytes() int64 { return h.held.Load() }

// latencyProbe measures the time from writing an entry to its commit, for one entry at a time. owner: worker
type latencyProbe struct {
	index uint64 // 0: no measurement in progress
	began time.Time
}

// begin starts to measure an entry, unless a measurement is in progress.
func (p *latencyProbe) begin(index uint64) {
	if p.index == 0 {
		p.index, p.began = index, time.Now()
	}
}

// end completes the measurement if its entry is committed.
func (p *latencyProbe) end(committed uint64, to *progress) {
	if p.index != 0 && committed >= p.index {
		to.latency.Store(int64(time.Since(p.began)))
		p.index = 0
	}
}
