package raftlog

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// msgNoMember tells another node that the group has it no more. A member that was away when it was removed would not hear of
// it: nobody sends it anything, and what it asks is not answered. The type is one that raft sends to no other node.
const msgNoMember = raftpb.MsgUnreachable

// msgStillMember asks a leader whether the group has the sender, and is answered only with msgNoMember. Raft sends its type to no other node
// either, and refuses it in versions that do not know the question.
const msgStillMember = raftpb.MsgSnapStatus

// listens reports whether a message from another node is for raft. owner: worker
func (m *member) listens(r *round, message *raftpb.Message) bool {
	from := message.GetFrom()
	if raft.IsLocalMsgTarget(from) {
		return true
	}
	if m.ignoresStandIn(message) {
		return false
	}
	if from != m.host.Node {
		m.heard[from] = m.worker.ticks
	}
	if m.forgetful {
		return false
	}
	switch message.GetType() {
	case msgNoMember:
		m.dismiss(message.GetTerm())
		return false
	case msgStillMember:
		if m.told {
			m.tellStranger(r, from)
		}
		return false
	case raftpb.MsgPreVote, raftpb.MsgVote:
		if m.log.blank() {
			return false // what an earlier member of that number had promised is not known to this one
		}
		if message.GetIndex() <= m.raft.BasicStatus().Applied { // else the candidate may have been added by entries that are not applied here
			m.tellStranger(r, from)
		}
		if isMember(m.log.conf, from) {
			m.meetCandidate(message)
		}
	case raftpb.MsgApp:
		return m.hasRoomFor(message)
	case raftpb.MsgAppResp:
		if message.GetReject() && message.GetRejectHint() == 0 {
			return m.mayFill(from)
		}
	case raftpb.MsgHeartbeatResp:
		m.worker.disk.hear(message)
		if started := !message.GetReject(); started != m.serves[from] {
			m.serves[from], m.changed = started, true
		}
		// Raft answers each with entries, read from the disk if the member is behind. One that was frozen sends hundreds at once.
		if m.nextBeat[from] > m.worker.ticks {
			return false
		}
		m.nextBeat[from] = m.worker.ticks + 1
	case raftpb.MsgHeartbeat:
		m.worker.disk.hear(message)
		if message.GetTerm() >= m.log.hard.Term {
			m.time.hear(int64(message.GetRejectHint()))
		}
		if m.log.blank() { // nor has it what the leader may think that it has
			message.Commit = proto.Uint64(min(message.GetCommit(), m.log.last))
		} else if message.GetCommit() > m.log.last {
			m.forgot(from, message.GetCommit())
			return false
		}
	}
	return true
}

// mayFill reports whether raft is to hear that a member has nothing, and so sends it a snapshot. Not while a change of members is not applied here:
// the member may have dropped its copy for that (see outdated). Nor if it is a learner that has dropped what it had acknowledged, before it knew
// that it was added again: raft would never send it that again, so it is removed, and joins anew.
func (m *member) mayFill(node uint64) bool {
	if pr := m.progress()[node]; m.told && pr.IsLearner && pr.Match > 0 {
		m.release(node, true)
		return false
	}
	return m.raft.BasicStatus().Applied >= min(m.log.lastChange, m.log.last)
}

// forgot is for a leader that knows this member to have entries which it has not: what is stored here is an old copy. It takes no
// part in anything any more.
func (m *member) forgot(leader, index uint64) {
	m.forgetful, m.dismissed = true, true
	m.host.Forgot(fmt.Errorf("group %d: node %d knows that this one has had entry %d, and its log ends with %d: what is stored here is an old copy",
		m.group, leader, index, m.log.last))
}

// askIfMember asks the nodes that are to have the group, if this one is not among them and hears no leader. Campaigning would not tell it: it may
// have no vote, or know only of members that have gone too.
func (m *member) askIfMember(r *round) {
	if m.leading || m.view.Load().Left || len(m.wish) == 0 || slices.Contains(m.wish, m.host.Node) {
		return
	}
	if leader := m.raft.BasicStatus().Lead; leader != raft.None {
		if m.worker.ticks < m.heard[leader]+2*electionTicks {
			return
		}
		m.forgetLeader()
	}
	for _, to := range m.wish {
		r.send(m, &raftpb.Message{Type: msgStillMember.Enum(), From: &m.host.Node, To: &to})
	}
}

// tellStranger answers a node that is no member, if a leader is known, who has it so.
func (m *member) tellStranger(r *round, node uint64) {
	now := m.raft.BasicStatus()
	if isMember(m.log.conf, node) || !isMember(m.log.conf, m.host.Node) || now.Lead == raft.None {
		return
	}
	r.send(m, &raftpb.Message{Type: msgNoMember.Enum(), From: &m.host.Node, To: &node, Term: proto.Uint64(now.GetTerm())})
}

// dismiss notes that the group has this node no more: it does not seek to lead again. Should a leader send it something, it
// is a member again.
func (m *member) dismiss(term uint64) {
	now := m.raft.BasicStatus()
	if now.Lead != raft.None || term < now.GetTerm() || m.removed() {
		return
	}
	m.dismissed, m.changed = true, true
	m.logger.Info().Msg("this node is no longer a member of the group")
}
