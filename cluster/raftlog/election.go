package raftlog

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
)

// Raft's timeouts are drawn by chance, up to twice electionTicks, and two members that draw alike split the vote. So that a group is not
// without a leader for so long, its members campaign in turns, by their numbers. Raft's own timeouts stay, for when that fails.
const (
	// After the connection to the leader is lost, the first member waits until the others have noticed too.
	lostFirst = 20 * time.Millisecond
	lostTurn  = 60 * time.Millisecond
	// After the leader has fallen silent, the first member waits until the others no longer refuse their votes.
	silentFirstTicks = electionTicks + 2
	silentTurnTicks  = 2
	// A member asks once more: the others may have heard the leader for longer than it has.
	retryTicks = 3
)

// lostTicks is for how long messages of a leader that cannot be reached count as its last words: they may have waited in a buffer.
const lostTicks = 4

// followed is the last leader that a member has known, or the candidate that it has voted for since.
type followed struct {
	node, term uint64
	lostUntil  uint64 // tick
}

// noteFollowed brings that up to date.
func (m *member) noteFollowed() raft.BasicStatus {
	now := m.raft.BasicStatus()
	node := now.Lead
	if node == raft.None && now.GetTerm() > m.followed.term && m.followed.node != raft.None {
		node = now.GetVote()
	}
	if node != raft.None && (node != m.followed.node || now.GetTerm() != m.followed.term) {
		m.followed = followed{node: node, term: now.GetTerm()}
	}
	return now
}

// turn is how many voters campaign before this one when a leader is gone.
func (m *member) turn(leader uint64) (before int) {
	for _, id := range m.log.conf.Voters {
		if id != leader && id < m.host.Node {
			before++
		}
	}
	return before
}

// watchLeader campaigns when it is this member's turn after the leader has fallen silent. It is called at each tick.
func (m *member) watchLeader() {
	now := m.noteFollowed()
	leader := m.followed.node
	if leader == raft.None || leader == m.host.Node || !slices.Contains(m.log.conf.Voters, m.host.Node) {
		return
	}
	if m.followed.term < now.GetTerm() { // it has refused a candidate with a shorter log
		m.followed.term = now.GetTerm()
		m.campaign()
		return
	}
	due := m.heard[leader] + uint64(silentFirstTicks+silentTurnTicks*m.turn(leader))
	if m.worker.ticks == due || m.worker.ticks == due+retryTicks && now.RaftState == raft.StatePreCandidate {
		m.campaign()
	}
}

// watchFollowers has a leader step down that has not heard a majority for as long as its followers would wait for it. Raft looks
// only once in an election's time, and has no call for this: its clock is moved on.
func (m *member) watchFollowers() {
	heard := 0
	for _, id := range m.log.conf.Voters {
		if id == m.host.Node || m.worker.ticks < max(m.heard[id], m.since)+silentFirstTicks {
			heard++
		}
	}
	if heard > len(m.log.conf.Voters)/2 {
		return
	}
	for n := 0; n < 2*electionTicks && m.raft.BasicStatus().RaftState == raft.StateLeader; n++ {
		m.raft.Tick()
	}
}

// lost forgets a leader that cannot be reached, and campaigns unless somebody else does first. A leader no longer assumes
// that what it has sent has arrived.
func (m *member) lost(node uint64) {
	if m.leading {
		m.raft.ReportUnreachable(node)
		return
	}
	if m.noteFollowed(); m.followed.node != node {
		return
	}
	m.followed.lostUntil = m.worker.ticks + lostTicks
	m.forgetLost()
	m.worker.goRoundFor(m)
	term := m.raft.BasicStatus().GetTerm()
	m.host.soon(lostFirst+lostTurn*time.Duration(m.turn(node)), func() {
		m.worker.call(func() {
			if m.closed || m.dismissed || m.worker.disk.stalled || m.unfit() {
				return
			}
			if now := m.raft.BasicStatus(); now.Lead != raft.None || now.GetTerm() > term && now.GetVote() != raft.None {
				return // another leads, or is being elected
			}
			m.campaign()
			m.worker.goRoundFor(m)
		})
	})
}

// forgetLost forgets a leader that was lost a moment ago. Until then the member refuses its vote to others.
func (m *member) forgetLost() {
	if m.worker.ticks >= m.followed.lostUntil || m.raft.BasicStatus().Lead != m.followed.node {
		return
	}
	if err := m.raft.ForgetLeader(); err != nil {
		m.logger.Error().Err(err).Msg("the leader is not forgotten")
	}
	m.changed = true
}

func afterAWhile(wait time.Duration, f func()) { time.AfterFunc(wait, f) }

func (m *member) campaign() {
	if err := m.raft.Campaign(); err != nil {
		m.logger.Error().Err(err).Msg("a member cannot campaign")
	}
}
