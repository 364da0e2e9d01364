package raftlog

import (
	"sort"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// A leader keeps entries behind its snapshot for members that lack them. The alternative is to send all that lives, so the more lives,
// the more is kept, unless the disk is short of space.
const (
	// lagShare: for a member that is not heard, this part of the live bytes is kept, and Options.SnapshotBytes at least. As much as lives is
	// kept while no more than this part is dead: entries that live take their space anyway.
	lagShare = 4
	// streamShare: for a member that is catching up, as much as lives is kept, and so many times Options.SnapshotBytes at least. So a transfer
	// that is faster than the group's traffic finds its entries still there, however long it takes.
	streamShare = 64
	// marksPerSnapshot is how many marks there are in Options.SnapshotBytes of log: holds are that exact.
	marksPerSnapshot = 8
)

// hold is how far back entries are kept whole behind a snapshot, for members that lack some: from which index on.
type hold struct {
	lag    uint64 // for members that are not heard
	stream uint64 // for those that are catching up, or are being sent a snapshot
	trail  uint64 // for those that this member does not know of while another leads
}

// mark is an index, and how many bytes had been applied up to it since the log was opened.
type mark struct {
	index uint64
	total int64
}

func (a *applier) holds() hold {
	least, live := a.member.host.SnapshotBytes, a.segments.Live
	if a.short {
		live = 0
	}
	lag := live / lagShare
	if a.segments.Dead() <= lag {
		lag = live
	}
	h := hold{lag: a.behind(max(least, lag)), stream: a.behind(max(streamShare*least, live)), trail: a.behind(min(least, a.slack()/2))}
	for len(a.marks) > 0 && a.marks[0].index < h.stream {
		a.marks = a.marks[1:]
	}
	return h
}

// markIfDue notes where the log stands before more is applied.
func (a *applier) markIfDue() {
	if n := len(a.marks); n == 0 || a.total-a.marks[n-1].total >= a.member.host.SnapshotBytes/marksPerSnapshot {
		a.marks = append(a.marks, mark{a.index, a.total})
	}
}

// behind returns the oldest index with a mark behind which no more than so many bytes lie.
func (a *applier) behind(bytes int64) uint64 {
	if at := sort.Search(len(a.marks), func(i int) bool { return a.total-a.marks[i].total <= bytes }); at < len(a.marks) {
		return a.marks[at].index
	}
	return a.index
}

// lacking returns up to where a snapshot at index lets go of the log: members that are a little behind get entries, not a
// whole snapshot.
func (m *member) lacking(index uint64, held hold) uint64 {
	switch {
	case m.log.alone(m.host.Node):
		return index
	case !m.leading:
		return min(index, held.trail)
	}
	upTo := index
	m.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		switch {
		case id == m.host.Node:
		case pr.State == tracker.StateSnapshot, pr.RecentActive:
			upTo = min(upTo, max(reached(&pr), held.stream))
		case m.keepsFor(&pr):
			upTo = min(upTo, max(pr.Match, held.lag))
		}
	})
	return upTo
}

// reached is up to where a member has the log, or will have it, as far as the leader can tell.
func reached(pr *tracker.Progress) uint64 {
	switch pr.State {
	case tracker.StateSnapshot:
		return pr.PendingSnapshot
	case tracker.StateProbe: // perhaps it has what it was sent, and has not said so
		return pr.Next - 1
	}
	return pr.Match
}

// keepsFor reports whether the log still reaches back to a member. If not, it needs a snapshot whatever is kept.
func (m *member) keepsFor(pr *tracker.Progress) bool { return reached(pr) >= m.log.compacted.index }

// needsKept reports whether a member lacks what only the leader keeps. One that is not being sent entries soon does, once a snapshot has passed it.
func (m *member) needsKept(pr *tracker.Progress) bool {
	passed := pr.State != tracker.StateReplicate && m.log.head != nil && reached(pr) < m.log.head.Index
	return m.keepsFor(pr) && (passed || reached(pr) < m.trail)
}

// readMax is how much a round reads from the disk for members that catch up. Then their answers wait for the next round: nothing is sent
// before a round ends, not even heartbeats.
const readMax = 2 << 20

// asksForOld reports whether raft would answer a message with entries from the disk.
func (m *member) asksForOld(message *raftpb.Message) bool {
	accepts := message.GetType() == raftpb.MsgAppResp && !message.GetReject()
	return accepts && message.GetFrom() != m.host.Node && message.GetIndex()+1 < m.log.recentFirst()
}
