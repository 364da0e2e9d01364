package raftlog

import (
	"cmp"

	"github.com/warrenmq/warren/store/oplog"
	"github.com/warrenmq/warren/store/scratch"
)

// Propose implements oplog.Log.
func (m *member) Propose(b oplog.Batch) error {
	m.mu.Lock()
	if m.closing || m.refuses != nil || m.following || m.unannouncedTerm != 0 {
		err := cmp.Or(m.refuses, oplog.ErrNotLeading)
		if m.closing {
			err = oplog.ErrClosed
		}
		m.mu.Unlock()
		return err
	}
	m.waiting = append(m.waiting, b)
	first, becomesDue := len(m.waiting) == 1, !m.due && !b.Deferrable
	m.due = m.due || becomesDue
	m.mu.Unlock()
	switch {
	case becomesDue:
		m.worker.markDirty(m)
	case first:
		m.worker.deferred.add(m)
	}
	return nil
}

// makeDue ends the deferral of waiting batches, and reports whether any batches wait.
func (m *member) makeDue() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.due = len(m.waiting) > 0
	return m.due
}

// propose merges waiting batches into entries and proposes them, unless too much is in flight.
func (m *member) propose() {
	if !m.leading {
		return
	}
	batches, more := m.takeWaiting()
	m.worker.coalescer.note(batches)
	for len(batches) > 0 {
		n, size := 1, oplog.BatchSize(&batches[0])
		for n < len(batches) && size+oplog.BatchSize(&batches[n]) <= entryMax {
			size += oplog.BatchSize(&batches[n])
			n++
		}
		if err := m.proposeEntry(batches[:n]); err != nil {
			m.putBack(batches)
			return
		}
		m.noteEarly(batches[:n])
		releaseBatches(batches[:n])
		batches = batches[n:]
	}
	if more {
		m.worker.markDirty(m)
	}
}

// proposeEntry proposes batches as one entry. Raft copies the data, so the buffer is reused immediately.
func (m *member) proposeEntry(batches []oplog.Batch) error {
	if m.withholds(batches) {
		return m.proposeWithheld(batches)
	}
	memory := scratch.Get(oplog.EntrySize(batches))
	defer scratch.Put(memory)
	return m.raft.Propose(oplog.AppendEntry(memory, m.time.stamp(), batches))
}

// releaseBatches releases the memory of batches that were copied into an entry.
func releaseBatches(batches []oplog.Batch) {
	for i := range batches {
		if batches[i].Borrowed {
			scratch.Put(batches[i].Data)
		}
	}
	clear(batches)
}

// takeWaiting returns the batches for a round; more reports whether some are left for the next.
func (m *member) takeWaiting() (taken []oplog.Batch, more bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.due || m.flight >= m.host.FlightBytes {
		return nil, false
	}
	bytes, n := int64(0), 0
	for n < len(m.waiting) && bytes < proposeMax {
		bytes += int64(len(m.waiting[n].Data))
		n++
	}
	taken = m.waiting[:n:n]
	m.waiting = m.waiting[n:]
	if len(m.waiting) == 0 {
		m.waiting, m.due = nil, false
	}
	m.flight += bytes
	return taken, m.due
}

func (m *member) putBack(batches []oplog.Batch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range batches {
		m.flight -= int64(len(batches[i].Data))
	}
	m.waiting, m.due = append(batches, m.waiting...), true
}

// releaseFlight subtracts applied bytes from those in flight. Waiting batches are proposed in the round that tells raft what was applied.
func (m *member) releaseFlight(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.flight = max(m.flight-bytes, 0)
}
