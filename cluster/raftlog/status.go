package raftlog

import (
	"slices"
	"time"
)

// Peer is what the leader of a group knows of another member.
type Peer struct {
	Node    uint64
	Learner bool
	Match   uint64        // it has the log up to here
	State   string        // StateProbe, StateReplicate, StateSnapshot
	Silent  time.Duration // approximate time since its last message
	Failing time.Duration // from the first to the last of the snapshots that it has failed to take since it joined or took one, in this term
	Leaves  bool          // it is giving up its damaged copy
	// Behind: it lacks entries that only the leader has retained. Another leader would have to send it a snapshot.
	Behind bool
	// Starting: it has not answered yet, or its node does not serve yet, or it is still applying its log, or is stuck in a read, or its
	// copy is damaged. As leader it would keep sessions waiting.
	Starting bool
	Slow     bool // recently it was frozen, or its disk stalled or was much slower than the leader's
}

// Status is the state of a group as this node sees it. The leader and the members are current; the rest is at most a second old.
type Status struct {
	Group     uint64
	Era       uint64 // see Host.Advance
	Leader    uint64 // 0: not known
	Term      uint64
	Voters    []uint64
	Learners  []uint64
	Last      uint64        // index of the newest entry
	LastTerm  uint64        // and its term
	Committed uint64        // index of the newest committed entry
	Silent    time.Duration // time since the leader's last message, if the leader is another node
	Left      bool          // this node was removed from the group
	Peers     []Peer        // only on the leader
}

// viewTicks is the interval at which a member's Status is refreshed.
const viewTicks = 20

// Status returns the status of the open groups, in no order. It does not block.
func (h *Host) Status() []Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := make([]Status, 0, len(h.open))
	for _, m := range h.open {
		if s := m.view.Load(); s != nil {
			list = append(list, *s)
		}
	}
	return list
}

// Left reports whether this node was removed from a group, according to its log or to other members. For a closed group it reports the
// state when it closed.
func (h *Host) Left(group uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if m := h.open[group]; m != nil {
		return m.view.Load().Left
	}
	return h.left[group]
}

// Damaged reports whether an open group's copy here is known to be damaged, and leaves the serving to other members.
func (h *Host) Damaged(group uint64) bool {
	m, err := h.member(group)
	return err == nil && m.unfit()
}

// publishStatus builds the Status that other goroutines read. owner: worker
func (m *member) publishStatus() {
	m.changed = false
	b := m.raft.BasicStatus()
	s := &Status{
		Group: m.group, Era: m.era, LastTerm: m.log.lastTerm, Leader: b.Lead, Term: b.GetTerm(), Voters: m.log.conf.Voters, Learners: m.log.conf.Learners, Last: m.log.last,
		Committed: b.GetCommit(), Left: m.dismissed || m.removed(),
	}
	if m.dismissed {
		s.Voters = slices.DeleteFunc(slices.Clone(s.Voters), func(id uint64) bool { return id == m.host.Node })
		s.Learners = slices.DeleteFunc(slices.Clone(s.Learners), func(id uint64) bool { return id == m.host.Node })
	}
	if b.Lead != m.host.Node && b.Lead != 0 {
		s.Silent = m.silent(b.Lead)
	}
	if m.leading && !m.log.alone(m.host.Node) {
		disk := &m.worker.disk
		for id, pr := range m.progress() {
			if id != m.host.Node {
				s.Peers = append(s.Peers, Peer{
					Node: id, Learner: pr.IsLearner, Match: pr.Match, State: pr.State.String(), Silent: m.silent(id), Leaves: m.leaves[id] > m.worker.ticks,
					Starting: !m.serves[id], Behind: m.needsKept(&pr), Slow: disk.slowPeer(id),
					Failing: time.Duration(m.failed[id].last-m.failed[id].first) * tickEvery,
				})
			}
		}
	}
	m.view.Store(s)
}

// silent returns the time since the last message from another member. A leader counts only from its election: before that, the member may
// have had no reason to send it anything.
func (m *member) silent(node uint64) time.Duration {
	heard := m.heard[node]
	if m.leading {
		heard = max(heard, m.since)
	}
	return time.Duration(m.worker.ticks-heard) * tickEvery
}

// starting reports whether sessions would wait if a member of this worker led: the node does not serve yet, or the members are still
// replaying their logs after the start.
func (w *worker) starting() bool {
	if w.started {
		return false
	}
	for _, m := range w.members {
		if m.applier.progress.applied.Load()+promoteLag < m.raft.BasicStatus().GetCommit() {
			return true
		}
	}
	w.started = w.host.Serving()
	return !w.started
}
