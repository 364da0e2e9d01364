package raftlog

import (
	"sort"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// A leader retains entries that its snapshot covers for members that lack them. The alternative is to send all live data, so the more live
// data there is, the more is retained, unless the disk is short of space.
const (
	// lagShare: for an inactive member, 1/lagShare of the live bytes is retained, and at least Options.SnapshotBytes. While the dead bytes
	// are within that fraction, as many bytes as are live are retained: live entries take their space anyway.
	lagShare = 4
	// streamShare: for a member that is catching up, as many bytes as are live are retained, and at least this many times
	// Options.SnapshotBytes. So a transfer that is faster than the group's traffic still finds the entries that follow it, however long it
	// takes.
	streamShare = 64
	// marksPerSnapshot is the number of marks per Options.SnapshotBytes of log. It sets the granularity of retention.
	marksPerSnapshot = 8
)

// retention holds the indexes from which entries are kept whole, although a snapshot covers them, for members that lack them.
type retention struct {
	lag    uint64 // for inactive members
	stream uint64 // for those that are catching up, or are being sent a snapshot
	trail  uint64 // on a follower, in case it leads next
}

// mark is an index, and how many bytes had been applied up to it since the log was opened.
type mark struct {
	index uint64
	total int64
}

func (a *applier) updateRetention() retention {
	least, live := a.member.host.SnapshotBytes, a.segments.Needed
	if a.short {
		live = 0
	}
	lag := live / lagShare
	if a.segments.Dead() <= lag {
		lag = live
	}
	h := retention{lag: a.oldestWithin(max(least, lag)), stream: a.oldestWithin(max(streamShare*least, live)), trail: a.oldestWithin(min(least, a.slack()/2))}
	for len(a.marks) > 0 && a.marks[0].index < h.stream {
		a.marks = a.marks[1:]
	}
	return h
}

// markIfDue records the log's position before more is applied.
func (a *applier) markIfDue() {
	if n := len(a.marks); n == 0 || a.total-a.marks[n-1].total >= a.member.host.SnapshotBytes/marksPerSnapshot {
		a.marks = append(a.marks, mark{a.index, a.total})
	}
}

// oldestWithin returns the oldest marked index after which at most this many bytes were applied.
func (a *applier) oldestWithin(bytes int64) uint64 {
	if at := sort.Search(len(a.marks), func(i int) bool { return a.total-a.marks[i].total <= bytes }); at < len(a.marks) {
		return a.marks[at].index
	}
	return a.index
}

// compactionLimit returns the index up to which the log may be compacted after a snapshot at index. Members that lag a little are then sent
// entries, not a whole snapshot.
func (m *member) compactionLimit(index uint64, held retention) uint64 {
	switch {
	case m.log.alone(m.host.Node):
		return index
	case !m.leading:
		return min(index, max(held.trail, m.replicated.Load()))
	}
	upTo := index
	m.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		switch {
		case id == m.host.Node:
		case (pr.State == tracker.StateSnapshot || pr.RecentActive) && !m.hangs(id):
			upTo = min(upTo, max(reached(&pr), held.stream))
		case m.keepsFor(&pr):
			upTo = min(upTo, max(pr.Match, held.lag))
		}
	})
	return upTo
}

// freeRetained compacts again if the members no longer lack what was retained for them while the disk was short of space. owner: worker
func (m *member) freeRetained() {
	if a := m.applier; m.compactionLimit(m.log.head.Index, m.retained) > m.log.compacted.index {
		a.do(func() {
			if !a.compacting() {
				a.short = true
				a.compactAgain(a.deadLeft)
			}
		})
	}
}

// tellReplicated adds to a leader's append the index up to which every member has the log, in a field that raft ignores there. Followers
// need not retain those entries. A wrong index would cost a member a snapshot, and no data: only what a snapshot covers is compacted.
func (m *member) tellReplicated(message *raftpb.Message) {
	index := m.log.last
	m.raft.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) { index = min(index, pr.Match) })
	m.replicated.Store(index)
	message.RejectHint = &index
}

// hearReplicated records what tellReplicated has added. With a leader of the first release that is 0.
func (m *member) hearReplicated(message *raftpb.Message) {
	if message.GetTerm() >= m.log.hard.Term {
		m.replicated.Store(message.GetRejectHint())
	}
}

// reached returns the index up to which a member has the log, or will have it, as far as the leader can tell.
func reached(pr *tracker.Progress) uint64 {
	switch pr.State {
	case tracker.StateSnapshot:
		return pr.PendingSnapshot
	case tracker.StateProbe: // it may have what it was sent, without having acknowledged it
		return pr.Next - 1
	}
	return pr.Match
}

// keepsFor reports whether the log still has the entries that a member needs. If not, the member needs a snapshot whatever is retained.
func (m *member) keepsFor(pr *tracker.Progress) bool { return reached(pr) >= m.log.compacted.index }

// needsKept reports whether a member lacks entries that only the leader retains. A member that is not being replicated to soon will, once a
// snapshot has passed its position.
func (m *member) needsKept(pr *tracker.Progress) bool {
	passed := pr.State != tracker.StateReplicate && m.log.head != nil && reached(pr) < m.log.head.Index
	return m.keepsFor(pr) && (passed || reached(pr) < m.retained.trail)
}
