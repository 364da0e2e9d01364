package raftlog

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
)

// ready processes raft's pending Ready values.
func (m *member) ready(r *round) {
	for m.raft.HasReady() {
		rd := m.raft.Ready()
		if m.leading && m.log.hard.Commit < m.log.lastChange && m.log.lastChange <= rd.GetCommit() {
			m.holdMessages(r)
			clear(m.feeds) // this commit is not left to later entries: a removed member gets none
		}
		if rd.SoftState != nil {
			m.onSoftState(r, rd.SoftState)
		}
		for _, message := range rd.Messages {
			switch message.GetType() {
			case raftpb.MsgStorageAppend:
				m.append(r, message)
			case raftpb.MsgStorageApply:
				m.apply(message)
			case raftpb.MsgSnap:
				m.sendState(message)
			case raftpb.MsgApp:
				m.sendAppend(r, message)
			case raftpb.MsgHeartbeat:
				if !m.worker.disk.hangs() {
					r.send(m, m.annotate(message))
				}
			case raftpb.MsgHeartbeatResp:
				r.send(m, m.annotate(message))
			default:
				r.send(m, message)
			}
		}
	}
	if m.log.wanted {
		m.log.wanted = false
		m.applier.do(m.applier.snapshotWanted)
	}
}

// annotate adds the members' own information to a heartbeat or its response, in fields that raft ignores in these messages.
func (m *member) annotate(beat *raftpb.Message) *raftpb.Message {
	if disk := m.worker.disk.report(); disk.worst > 0 {
		beat.LogTerm, beat.Index = new(disk.recent), new(disk.worst)
	}
	if beat.GetType() == raftpb.MsgHeartbeat {
		beat.RejectHint = new(uint64(m.time.now()))
	} else if m.worker.starting() || m.applier.reads.stuck() || m.unfit() {
		beat.Reject = new(true)
	}
	return beat
}

// heldMax is how many messages may wait for a commit to be synced. Further ones are dropped, and raft resends them.
const heldMax = 1024

// holdMessages holds back a leader's messages until the round in which it commits a membership change is on the disk. A member that learns
// of its removal drops its copy, and a leader that had lost the commit in a crash would wait for that member's vote.
func (m *member) holdMessages(r *round) {
	m.holds++
	r.answers = append(r.answers, step{member: m, endsHold: true})
}

// endHold sends the held messages, unless another hold has begun.
func (m *member) endHold(r *round) {
	held := m.held
	m.holds, m.held = m.holds-1, nil
	for _, message := range held {
		r.send(m, message)
	}
}

// onSoftState handles a change of leader. This member's own leadership takes effect only once everything before its term has been applied.
func (m *member) onSoftState(r *round, s *raft.SoftState) {
	leading := s.RaftState == raft.StateLeader
	m.changed, m.dismissed = true, m.dismissed && s.Lead == raft.None
	if !leading && s.Lead != raft.None { // even if it never led: it may have opened as sole voter, before its log added others
		m.refuseProposals()
	}
	if leading == m.leading {
		return
	}
	m.awaiting = 0
	m.leading, m.leadAnnounced, m.probe, m.since = leading, false, latencyProbe{}, m.worker.ticks
	if leading {
		m.term, m.retry, m.electionClock = m.noteFollowed().HardState.GetTerm(), retry{}, electionClock{}
		clear(m.serves)
		clear(m.failed)
		m.mu.Lock()
		m.elected = m.term
		if m.following {
			m.following, m.unannouncedTerm = false, m.term
		}
		m.mu.Unlock()
		return
	}
	m.refuseProposals()
	m.applier.do(func() { m.applier.machine.Lead(false) })
	if s.Lead == raft.None {
		m.resign(r)
	}
}

// refuseProposals drops the waiting batches, and rejects new ones. Their senders find the new leader.
func (m *member) refuseProposals() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropProposals()
}

// dropProposals is refuseProposals with the lock held.
func (m *member) dropProposals() {
	m.following, m.unannouncedTerm = true, 0
	m.waiting, m.due, m.flight = nil, false, 0
}

// resign makes another member campaign immediately when this leader steps down because it has lost its quorum. The others may have kept
// receiving its messages, and would wait for an election timeout.
func (m *member) resign(r *round) {
	before, term := m.view.Load(), m.raft.BasicStatus().GetTerm()
	if before == nil || term != m.term {
		return
	}
	var next Peer
	for _, p := range before.Peers {
		if !p.Learner && !p.Leaves && (next.Node == 0 || p.Match > next.Match || p.Match == next.Match && p.Node < next.Node) {
			next = p
		}
	}
	if next.Node != 0 {
		r.send(m, &raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &m.host.Node, To: &next.Node, Term: &term})
	}
}

// lead notifies the machine that it leads. Proposals made until this point were meant for an earlier term, and were rejected.
func (m *member) lead(term uint64) {
	m.mu.Lock()
	if m.unannouncedTerm == term {
		m.unannouncedTerm = 0
	}
	m.mu.Unlock()
	m.applier.machine.Lead(true)
}

// append writes entries and hard state. Other members rely on entries, snapshots, terms and votes, so these are synced (but see early.go).
// A new commit index is not: its responses only wait for the writes before it. A commit index that may cover a membership change is synced
// too, because after a crash a member without it would wait for the vote of a node that is gone.
func (m *member) append(r *round, message *raftpb.Message) {
	m.fillWithheld(message.GetEntries())
	early := m.takeEarly(message)
	promises := len(message.GetEntries()) > 0 && !early || message.Snapshot != nil
	if message.Term != nil || message.Vote != nil || message.Commit != nil {
		promises = promises || message.GetTerm() != m.log.hard.Term || message.GetVote() != m.log.hard.Vote || m.log.hard.Commit < m.log.lastChange
		m.log.hard, m.log.hardOwed = entries.HardState{Term: message.GetTerm(), Vote: message.GetVote(), Commit: message.GetCommit()}, true
	}
	var placed *incoming
	switch {
	case early && !promises:
		m.appendEarly(r, message.GetEntries())
	case promises:
		r.synced = true
		placed = m.placeSnapshot(r.write(m), message.Snapshot)
		m.appendEntries(r.write(m), message.GetEntries())
	}
	if m.log.hardOwed && (promises || !m.log.alone(m.host.Node)) { // a sole member commits its whole log at a start
		m.log.hardOwed = false
		m.entries.SetHardState(r.write(m), m.log.hard)
		m.applier.progress.term.Store(m.log.hard.Term)
	}
	if len(message.GetResponses()) > 0 {
		r.answers = append(r.answers, step{member: m, placed: placed, messages: message.GetResponses()})
	}
}

// appendEntries writes entries, replacing those that conflict with them.
func (m *member) appendEntries(b *store.Batch, list []*raftpb.Entry) {
	if len(list) == 0 {
		return
	}
	if first, last := list[0].GetIndex(), m.log.last; first <= last {
		m.entries.TruncateTo(b, first, last)
	}
	for _, e := range list {
		m.entries.AppendTo(b, &entries.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Kind: entries.Kind(e.GetType()), Data: e.GetData()})
	}
	m.log.append(list)
	m.changed = m.changed || m.log.lastChange >= list[0].GetIndex() // it may be a member again: see removed
	if m.leading {
		m.probe.begin(m.log.last)
	} else {
		m.followTime(list)
	}
}

// followTime updates the log time from the newest entry that has a time. A leader's first entry and membership changes have none.
func (m *member) followTime(list []*raftpb.Entry) {
	for _, e := range slices.Backward(list) {
		if e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 {
			m.time.follow(e.GetData())
			return
		}
	}
}

// apply hands committed entries to the applier.
func (m *member) apply(message *raftpb.Message) {
	list := message.GetEntries()
	m.log.handed = list[len(list)-1].GetIndex()
	m.probe.end(m.log.handed, &m.applier.progress)
	m.applier.push(list, message.GetResponses())
	if m.leading && !m.leadAnnounced && list[len(list)-1].GetTerm() == m.term {
		m.leadAnnounced = true
		term := m.term
		m.applier.do(func() { m.lead(term) })
	}
}
