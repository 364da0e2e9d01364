package raftlog

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// msgNoMember notifies another node that it was removed from the group. A member that was away during its removal would not learn of it
// otherwise: it is sent nothing, and its requests are not answered. It reuses a type that raft never sends to another node.
const msgNoMember = raftpb.MsgUnreachable

// msgStillMember asks a leader whether the sender is still a member; the only answer is msgNoMember. It also reuses a type that raft never
// sends to another node, so in versions that do not know the question raft rejects it.
const msgStillMember = raftpb.MsgSnapStatus

// askingIndex marks a pre-vote that stands for msgStillMember, since the first release sends msgNoMember only to a node that requests a
// vote. Nobody grants it: its log term is 0.
const askingIndex uint64 = math.MaxUint64

// admits inspects an incoming message, and reports whether to pass it to raft. owner: worker
func (m *member) admits(r *round, message *raftpb.Message) bool {
	from := message.GetFrom()
	if raft.IsLocalMsgTarget(from) {
		return true
	}
	if m.ignoresStandIn(message) {
		return false
	}
	if message.GetType() == msgCommitted { // not counted as heard: a former leader would seem to be leading
		m.hearCommitted(message)
		return false
	}
	if from != m.host.Node {
		m.heard[from] = m.worker.ticks
	}
	if m.staleCopy {
		return false
	}
	switch message.GetType() {
	case msgNoMember:
		m.dismiss(message.GetTerm())
		return false
	case msgNotNeeded:
		m.hearNotNeeded(message.GetTerm())
		return false
	case msgStillMember:
		if m.leadAnnounced {
			m.notifyNonMember(r, from)
		}
		return false
	case raftpb.MsgPreVote, raftpb.MsgVote:
		if m.log.blank() || message.GetIndex() == askingIndex {
			return false // a blank member does not know the votes of an earlier member with its id
		}
		if message.GetIndex() <= m.raft.BasicStatus().Applied { // otherwise entries not yet applied here may have added the candidate
			m.notifyNonMember(r, from)
		}
		if isMember(m.log.conf, from) {
			m.onVoteRequest(message)
		}
	case raftpb.MsgVoteResp:
		if message.GetTerm() >= m.log.hard.Term && m.raft.BasicStatus().RaftState == raft.StateCandidate {
			m.time.hearVote(int64(message.GetRejectHint()))
		}
	case raftpb.MsgApp:
		m.hearReplicated(message)
		return m.admitsAppend(message)
	case raftpb.MsgAppResp:
		if message.GetReject() && message.GetRejectHint() == 0 {
			return m.maySendSnapshot(from)
		}
		return !m.answersEarlierTerm(message)
	case raftpb.MsgHeartbeatResp:
		m.worker.disk.hear(message)
		if started := !message.GetReject(); started != m.serves[from] {
			m.serves[from], m.changed = started, true
		}
		// Raft answers each heartbeat response with entries, read from the disk if the member lags. A member that was frozen sends hundreds in a burst.
		if m.nextBeat[from] > m.worker.ticks {
			return false
		}
		m.nextBeat[from] = m.worker.ticks + 1
	case raftpb.MsgHeartbeat:
		m.worker.disk.hear(message)
		if message.GetTerm() >= m.log.hard.Term {
			m.time.hear(int64(message.GetRejectHint()))
		}
		if m.log.blank() { // it lacks entries that the leader may think it has
			message.Commit = new(min(message.GetCommit(), m.log.last))
		} else if message.GetCommit() > m.log.last {
			m.reportStaleCopy(from, message.GetCommit())
			return false
		}
	}
	return true
}

// admitsAppend drops the entries of an append if the member cannot keep them. For a while it then answers only to report a gap, which
// makes the leader probe. An answer to a probe would bring a whole window of entries from the leader's disk, at each heartbeat.
func (m *member) admitsAppend(message *raftpb.Message) bool {
	if !m.hasMemoryFor(message) || !m.hasRoomFor(message) {
		message.Entries, m.pausedUntil = nil, m.worker.ticks+intakeTicks
	}
	return len(message.GetEntries()) > 0 || message.GetIndex() > m.log.last || m.worker.ticks >= m.pausedUntil
}

// answersEarlierTerm reports whether an append response only tells a term that is known here. Members answer so to messages of an earlier
// term, which a full link delays. If their sender leads again, raft would conclude that the member's log is empty, and send a snapshot.
func (m *member) answersEarlierTerm(response *raftpb.Message) bool {
	return !response.GetReject() && response.GetIndex() == 0 && m.log.compacted.index > 0 && response.GetTerm() <= m.log.hard.Term
}

// maySendSnapshot reports whether raft may learn that a member's log is empty, which makes it send a snapshot. It may not while a
// membership change is unapplied here: the member may have dropped its copy because of that change (see outdated). Nor if the member is a
// learner that dropped acknowledged entries before it knew that it was added again. Raft would never resend those entries, so the learner
// is removed, and joins again.
func (m *member) maySendSnapshot(node uint64) bool {
	if pr := m.progress()[node]; m.leadAnnounced && pr.IsLearner && pr.Match > 0 {
		m.release(node, true)
		return false
	}
	return m.raft.BasicStatus().Applied >= m.log.lastChange
}

// reportStaleCopy is called when a leader knows this member to have entries that it lacks: the stored data is a stale copy. The member
// stops taking part in the group.
func (m *member) reportStaleCopy(leader, index uint64) {
	m.staleCopy, m.dismissed = true, true
	m.host.Forgot(fmt.Errorf("group %d: node %d knows that this one has had entry %d, and its log ends with %d: what is stored here is an old copy",
		m.group, leader, index, m.log.last))
}

// askIfMember asks the nodes in wantVoters whether this node is still a member, if it is not among them and hears from no leader.
// Campaigning would not reveal its removal: it may have no vote, or know only members that have left too.
func (m *member) askIfMember(r *round) {
	if m.leading || m.view.Load().Left || len(m.wantVoters) == 0 || slices.Contains(m.wantVoters, m.host.Node) {
		return
	}
	if leader := m.raft.BasicStatus().Lead; leader != raft.None {
		if m.worker.ticks < m.heard[leader]+2*electionTicks {
			return
		}
		m.forgetLeader()
	}
	voters := m.log.conf.Voters
	for _, to := range m.wantVoters {
		r.send(m, &raftpb.Message{Type: msgStillMember.Enum(), From: &m.host.Node, To: &to})
		if !slices.Contains(voters, m.host.Node) || !slices.Contains(voters, to) { // otherwise its campaigns ask, and would count the refusal
			r.send(m, &raftpb.Message{Type: raftpb.MsgPreVote.Enum(), From: &m.host.Node, To: &to, Term: new(uint64(1)), Index: new(askingIndex)})
		}
	}
}

// notifyNonMember sends msgNoMember to a node that is not in the configuration, provided that this node is a member and knows a leader.
func (m *member) notifyNonMember(r *round, node uint64) {
	now := m.raft.BasicStatus()
	if isMember(m.log.conf, node) || !isMember(m.log.conf, m.host.Node) || now.Lead == raft.None {
		return
	}
	r.send(m, &raftpb.Message{Type: msgNoMember.Enum(), From: &m.host.Node, To: &node, Term: new(now.GetTerm())})
}

// dismiss records that the group has removed this node, so it stops campaigning. If a leader sends it something, it is a member again.
func (m *member) dismiss(term uint64) {
	now := m.raft.BasicStatus()
	if now.Lead != raft.None || term < now.GetTerm() || m.removed() {
		return
	}
	m.dismissed, m.changed = true, true
	m.logger.Info().Msg("this node is no longer a member of the group")
}
