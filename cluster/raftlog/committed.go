package raftlog

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// In raft only a leader announces commits. If it dies when only some members know that a membership change is committed, the one with the
// longest log may be unelectable: it takes itself for a learner, or waits for the vote of a member that has left. So members tell each other.

// msgCommitted says that the entry with Index and LogTerm was committed in Term or earlier. It reuses a type that raft never sends to
// another node, so in versions that do not know it raft rejects it.
const msgCommitted = raftpb.MsgBeat

// tellTicks is the interval at which a member without a leader sends msgCommitted.
const tellTicks = electionTicks / 2

// commitNotice is the content of a msgCommitted.
type commitNotice struct{ index, logTerm, term uint64 }

// shareCommitted exchanges commits with the other members while no leader is heard. It is called at each tick. owner: worker
func (m *member) shareCommitted(r *round) {
	if m.leading || m.dismissed {
		return
	}
	if leader := m.raft.BasicStatus().Lead; leader != raft.None && m.worker.ticks < m.heard[leader]+electionTicks {
		return
	}
	m.adoptCommitted()
	if m.worker.ticks%tellTicks == 0 {
		m.tellCommitted(r)
	}
}

// tellCommitted tells the voters that the configuration here is committed.
func (m *member) tellCommitted(r *round) {
	index := max(m.log.confIndex, m.log.compacted.index)
	logTerm, err := m.log.Term(index)
	if err != nil || index <= m.log.base {
		return
	}
	term := m.raft.BasicStatus().GetTerm()
	for _, to := range m.log.conf.Voters {
		if to != m.host.Node {
			r.send(m, &raftpb.Message{Type: msgCommitted.Enum(), From: &m.host.Node, To: &to, Term: &term, Index: &index, LogTerm: &logTerm})
		}
	}
}

// hearCommitted keeps the newest notice. Its sender may be gone by the time the leader is missed.
func (m *member) hearCommitted(message *raftpb.Message) {
	if message.GetIndex() > m.notice.index {
		m.notice = commitNotice{message.GetIndex(), message.GetLogTerm(), message.GetTerm()}
	}
}

// adoptCommitted commits up to the entry in the notice, if the log has that entry and an uncommitted membership change. Logs that share an
// entry are equal up to it. The sender's term is adopted too: raft would acknowledge the committed entries to a leader of an earlier term,
// whose log may differ.
func (m *member) adoptCommitted() {
	n, now := m.notice, m.raft.BasicStatus()
	if now.GetCommit() >= min(n.index, m.log.lastChange) {
		return
	}
	if term, err := m.log.Term(n.index); err != nil || term != n.logTerm {
		return
	}
	// An empty append without a sender names no leader, and its response is dropped.
	err := m.raft.Step(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), To: &m.host.Node, Term: new(max(n.term, now.GetTerm())), Index: &n.index, LogTerm: &n.logTerm, Commit: &n.index,
	})
	if err != nil {
		m.logger.Error().Err(err).Msg("a commit that another member has reported is not adopted")
	}
}
