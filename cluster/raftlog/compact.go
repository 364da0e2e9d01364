package raftlog

import (
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/warrenmq/warren/store/entries"
)

// A log is compacted up to a snapshot that is on the disk. Entries without live bytes are removed in ranges. If there are too many dead
// bytes relative to the live ones, the sparsest segments are packed: their live bytes are copied together, and keep their addresses. So a
// straggler pins nothing, and one queue's backlog does not keep another's space from being freed.
//
// Entries that no snapshot covers are left alone: after a crash they are applied again, and must be whole.
const (
	// stateShare: a state is not written again before the log has grown by this many times its size.
	stateShare = 4
	// sinceMax bounds the log after the newest snapshot, in units of Options.SnapshotBytes: it is replayed at a start.
	sinceMax = 16
	// Few bytes can be much work, as when they go to thousands of queues. So a snapshot is also due when the entries behind the last one took
	// replayMs to apply, and a millisecond for every stateBytesPerMs of it: about as long as a start needs to read it.
	replayMs        = 3000
	stateBytesPerMs = 20 << 10
	// smallGainShare: on a full disk, a snapshot that frees less than it takes waits this many times as long as a start needs to read it.
	smallGainShare = 3
	// liveShare: dead bytes are tolerated up to 1/liveShare of the live ones.
	liveShare = 12
	// A member takes a snapshot after only cheapBytes of log, if that is at least cheapShare times the snapshot's size: entries that are
	// removed so soon never leave the memtable. At high rates memtables are large, and a snapshot waits for cheapMs or cheapMost bytes,
	// because more frequent ones would cost more than they save.
	cheapBytes = 1 << 20
	cheapMost  = 4 << 20
	cheapMs    = 50
	cheapShare = 32
	// cheapPart: such a snapshot also waits for this fraction of Options.SnapshotBytes, which by default is cheapBytes.
	cheapPart = 16
	// segmentSize is the approximate size of a segment in a snapshot.
	segmentSize = 24
)

// compaction is the applier's state for snapshots and log compaction. owner: the applier's goroutine
type compaction struct {
	head     *entries.Head     // newest snapshot
	since    int64             // bytes applied since
	busyMs   int64             // how long that took
	state    int64             // size of its state
	deadLeft int64             // dead bytes that the last compaction left
	deadSeen int64             // dead bytes when the current compaction took its snapshot, less what it has freed
	writing  bool              // a snapshot is being written
	packing  bool              // the entries it covers are being packed
	sparse   []entries.Segment // to be packed, in order
	short    bool              // the disk is short of space: the next compaction leaves few dead bytes
	bare     bool              // the last compaction ran with short set, and completed
	ending   bool
	// installing is set while a snapshot from another member is about to replace this state.
	installing bool
	base       uint64 // where the log began
	marks      []mark
	total      int64 // bytes applied since the log was opened
	// reported is the size of the group's entries as last reported to the host. Like the entries, it outlives the applier.
	reported *atomic.Int64

	leastGain    int64 // dead bytes that are worth a snapshot: state, or 0 if the last one was restored, and its compaction may be missing
	smallGainAt  int64 // the clock's time from which fewer are worth one on a full disk
	notBefore    int64 // the clock's time until which a snapshot is put off; 0: the last one had room
	liveMeasured int64 // live bytes when the state was last written, or measured by stateHasHalved

	size      stateSize
	postponed postponement
}

// snapshotDue reports whether a snapshot is worth writing, because there is much to replay or to free.
func (a *applier) snapshotDue() bool {
	return !a.compacting() && (a.muchToReplay() || a.muchHasDied() || a.cheapDue()) && !a.waitsForRoom()
}

// muchToReplay reports whether a start would have much to read, or take long to apply it.
func (a *applier) muchToReplay() bool {
	least := a.member.host.SnapshotBytes
	return a.since >= min(max(least, stateShare*a.state), sinceMax*least) || a.busyMs >= max(replayMs, a.state/stateBytesPerMs)
}

// compacting reports whether a snapshot is being written or installed, or entries are being packed.
func (a *applier) compacting() bool { return a.writing || a.packing || a.installing }

// snapshotIsCurrent reports whether the newest snapshot covers all applied entries.
func (a *applier) snapshotIsCurrent() bool { return a.head != nil && a.head.Index == a.index }

// muchHasDied reports whether the group holds too many dead bytes, and more than the snapshot would take that frees them.
func (a *applier) muchHasDied() bool {
	slack := a.slack()
	return a.segments.Dead() >= a.deadLeft+max(slack, a.leastGain) || a.stateHasHalved(max(slack, 2*cheapBytes))
}

func (a *applier) cheapDue() bool {
	size := a.state + segmentSize*int64(a.segments.Len())
	least := max(cheapBytes, a.member.host.SnapshotBytes/cheapPart, cheapShare*size)
	return a.since >= least && a.othersKeepUp() && (a.head == nil || a.time >= a.head.Time+cheapMs || a.since >= cheapMost)
}

// othersKeepUp reports whether all other members are beyond the newest snapshot. If not, another one would free nothing.
func (a *applier) othersKeepUp() bool {
	return len(a.conf.Voters)+len(a.conf.Learners) == 1 || a.member.replicated.Load() > a.progress.snapshot.Load()
}

// slack is how many dead bytes the group may hold.
func (a *applier) slack() int64 {
	if a.short {
		return a.segments.Needed / liveShare
	}
	return a.member.host.garbageShare() + a.segments.Needed/liveShare
}

// FreeSpace makes all groups free the space that they would otherwise free later. Call it repeatedly while the disk is short of space. It does not block.
func (h *Host) FreeSpace() {
	for _, m := range h.openMembers() {
		_ = m.Do(m.applier.freeSpace) // fails only if it is being closed
	}
	h.endStillStreams()
	h.Store.FreeSpace()
}

// Filling is store.Store.Filling.
func (h *Host) Filling() <-chan struct{} { return h.Store.Filling() }

// FreeMemory makes all groups drop the entries that exceed their bounds. A group keeps its newest entry, however large, until the next one,
// which may never come while publishers are blocked. Call it repeatedly while memory is short. It does not block.
func (h *Host) FreeMemory() {
	for _, m := range h.openMembers() {
		_ = m.Do(func() { // fails only if it is being closed
			m.applier.cache.trim()
			m.worker.call(func() { m.log.trim(0) })
		})
	}
	h.Store.FreeMemory()
}

// freeSpace compacts if that frees more than the snapshot takes. Now and then it also frees less: dead letters that wait for that space
// can neither be consumed nor make more of it.
func (a *applier) freeSpace() {
	a.remeasureGrowth()
	dead := a.segments.Dead()
	if a.bare {
		dead -= a.deadLeft
	}
	switch {
	case a.compacting(), a.waitsForRoom():
	case dead >= cheapBytes && (a.snapshotIsCurrent() || dead >= a.leastGain || a.member.host.Clock() >= a.smallGainAt), a.stateHasHalved(2 * cheapBytes):
		a.short = true
		a.compactNow()
	case a.bare:
		a.member.worker.call(a.member.freeRetained)
	}
}

// compactNow begins a compaction, although no entry has made one due.
func (a *applier) compactNow() {
	if a.snapshotIsCurrent() {
		a.compactAgain(a.segments.Dead())
		return
	}
	a.snapshot(nil)
}

// compactAgain begins another compaction up to the newest snapshot, which covers so many dead bytes.
func (a *applier) compactAgain(dead int64) {
	head, held := a.head, a.updateRetention()
	a.writing, a.deadSeen = true, dead
	a.member.worker.call(func() { a.member.snapshotWritten(head, held) })
}

// snapshot writes the machine's state, and compacts what it covers once it is on the disk. Without room for it, what the old one covers is compacted.
func (a *applier) snapshot(done func()) {
	if done == nil {
		done = func() {}
	}
	if a.index == a.base || a.installing || a.snapshotIsCurrent() {
		done()
		return
	}
	reserved, fits := a.reserveRoom()
	if !fits {
		if a.head != nil && !a.ending {
			a.compactAgain(a.deadLeft)
		}
		done()
		return
	}
	head := &entries.Head{Index: a.index, Term: a.term, Time: a.time, Conf: a.confBytes(), Segments: a.segments.Snapshot()}
	b := a.entries.NewBatch()
	size := int64(0)
	err := a.entries.WriteSnapshot(b, head, func(w io.Writer) error {
		c := counter{w: w}
		err := a.machine.Snapshot(&c)
		size = c.n
		return err
	})
	if err != nil {
		a.member.host.Fatal(fmt.Errorf("group %d: snapshot at %d: %w", a.member.group, a.index, err))
		return
	}
	a.coveredBy(head, size)
	a.writing, a.deadSeen, a.leastGain = true, a.segments.Dead(), size
	held := a.updateRetention()
	a.member.host.Store.Commit(b, func() {
		a.member.host.copying.Add(-reserved)
		a.member.worker.call(func() { a.member.snapshotWritten(head, held) })
		done()
	})
}

// coveredBy records that the machine's state is that of a snapshot of this size.
func (a *applier) coveredBy(head *entries.Head, size int64) {
	a.head, a.state, a.liveMeasured = head, size, a.segments.Live
	a.since, a.busyMs, a.notBefore = 0, 0, 0
	a.smallGainAt = a.member.host.Clock() + smallGainShare*size/stateBytesPerMs
	a.noteState(size)
}

// renewSnapshot forces a snapshot after the next entry, and proposes an empty entry: the group may be idle, and a snapshot is never
// rewritten at the same index. From any goroutine.
func (m *member) renewSnapshot() {
	m.applier.do(func() { m.applier.since = sinceMax * m.host.SnapshotBytes })
	m.worker.call(func() {
		if !m.closed && m.leading && m.raft.Propose(nil) == nil { // otherwise a new leader's first entry will do
			m.worker.runRoundFor(m)
		}
	})
}

// snapshotWanted takes a snapshot for a follower that cannot use the newest one. Raft asks for it again.
func (a *applier) snapshotWanted() {
	if !a.writing && !a.packing && !a.waitsForRoom() {
		a.snapshot(nil)
	}
}

// snapshotWritten records that a snapshot is on the disk, and lets the applier compact the entries that no member lacks. owner: worker
func (m *member) snapshotWritten(head *entries.Head, held retention) {
	if !m.closed && m.raft.BasicStatus().Applied < head.Index { // raft learns that later in this pass; until then a campaign reads these entries
		m.worker.call(func() { m.snapshotWritten(head, held) })
		return
	}
	a := m.applier
	upTo := uint64(0)
	if head.Generation == m.entries.Generation() {
		m.log.head, m.retained = head, held
		a.progress.snapshot.Store(head.Index)
		upTo = m.compactionLimit(head.Index, held)
		if m.log.compact(upTo) != nil { // it has reported any damage, and raft still reads the entries
			upTo = 0
		}
	}
	a.do(func() { // raft has stopped reading the compacted entries
		if a.head != head {
			return // replaced by a snapshot from another member
		}
		a.writing = false
		a.compact(upTo)
	})
}

// compact removes the entries up to index that have no live bytes, and begins to pack the sparse ones.
func (a *applier) compact(index uint64) {
	before := a.segments.Dead()
	if dead := a.segments.Free(index); len(dead) > 0 {
		b := a.entries.NewBatch()
		for _, s := range dead {
			a.entries.TruncateTo(b, s.First, s.Last)
		}
		a.member.host.Store.CommitLazily(b)
	}
	if a.sparse = a.segments.Sparse(index, a.slack()/2); a.postponesPacking(a.sparse) {
		a.sparse = nil
	}
	a.packing, a.deadSeen = true, a.deadSeen-(before-a.segments.Dead())
	a.pack(index, a.entries)
}

// reclaim asks the store to reclaim the space of removed entries.
func (a *applier) reclaim() {
	a.report()
	a.member.host.Store.Reclaim(a.member.host.HeldBytes())
}

// report updates the host's figure for the size of the group's entries. The store would treat unreported bytes as garbage, and compact in vain.
func (a *applier) report() {
	a.member.host.held.Add(a.segments.Bytes - a.reported.Swap(a.segments.Bytes))
}

// heldBy returns a group's share of Host.held.
func (h *Host) heldBy(group uint64) *atomic.Int64 {
	part, _ := h.parts.LoadOrStore(group, new(atomic.Int64))
	return part.(*atomic.Int64)
}

// SegmentsOf passes a copy of an open group's segments to done, on the group's goroutine. It is for tests and statistics.
func (h *Host) SegmentsOf(group uint64, done func(list []entries.Segment, bytes, live int64)) bool {
	h.mu.Lock()
	m := h.open[group]
	h.mu.Unlock()
	if m == nil {
		return false
	}
	return m.Do(func() {
		s := &m.applier.segments
		done(slices.Clone(s.Snapshot()), s.Bytes, s.Live)
	}) == nil
}
