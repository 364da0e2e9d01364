package raftlog

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Raft's election timeouts are random, up to twice electionTicks, and two members with the same timeout split the vote. To shorten the time
// without a leader, members campaign in turn, ordered by node id. Raft's own timeouts remain as a fallback.
const (
	// After the connection to the leader is lost, the first member waits until the others have noticed too.
	lostFirst = 20 * time.Millisecond
	lostTurn  = 60 * time.Millisecond
	// After the leader has fallen silent, the first member waits until the others are willing to grant their votes.
	silentFirstTicks = electionTicks + 2
	silentTurnTicks  = 2
	// After an election without a winner, the first member tries again: the others may have heard from the leader more recently than it has.
	retryTicks = 2
	retriesMax = 2
)

// lostTicks is for how long messages from an unreachable leader are treated as stale: they may have waited in a buffer.
const lostTicks = 4

// followed is the last leader that a member has known, or the candidate that it has voted for since.
type followed struct {
	node, term uint64
	lostUntil  uint64 // tick
}

// noteFollowed updates m.followed, and returns raft's status.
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

// turn returns how many voters campaign before this one when the leader is gone.
func (m *member) turn(leader uint64) (before int) {
	for _, id := range m.log.conf.Voters {
		if id != leader && id < m.host.Node {
			before++
		}
	}
	return before
}

// watchLeader campaigns when it is this member's turn after the leader has fallen silent, or after an election has failed. It is called at
// each tick. A member whose disk is unfit skips its turn.
func (m *member) watchLeader() {
	moves := m.electionTick()
	if moves {
		m.raft.Tick()
	}
	now := m.noteFollowed()
	leader := m.followed.node
	if leader == raft.None || !slices.Contains(m.log.conf.Voters, m.host.Node) {
		return
	}
	silent := leader != m.host.Node && m.worker.ticks == m.heard[leader]+uint64(silentFirstTicks+silentTurnTicks*m.turn(leader))
	if silent && !m.worker.disk.unfit() || moves && m.retryDue(&now) {
		m.campaign()
	}
}

// lastResortTicks is how long a damaged member waits for the others to elect a leader.
const lastResortTicks = 4 * electionTicks

// watchDamaged is the tick of a damaged member that does not lead. Raft is not ticked, so that the member does not campaign. If no other
// member is elected, it campaigns as a last resort: its log may be the longest, and the others can lead once it has replicated that log to
// them.
func (m *member) watchDamaged() {
	now := m.raft.BasicStatus()
	if now.Lead != raft.None {
		m.retry = retry{}
	}
	m.forgetSilentLeader()
	if !m.electionTick() || now.Lead != raft.None {
		return
	}
	// Before it campaigns, raft reads the committed entries that are not applied yet, and panics if it cannot.
	if m.retry.ticks++; m.retry.ticks%lastResortTicks == 0 && now.Applied == now.GetCommit() && slices.Contains(m.log.conf.Voters, m.host.Node) {
		m.campaign()
	}
}

// damagedLeadTicks is how long a damaged member leads while no other is ready to. Then it tries one, which may only be starting.
const damagedLeadTicks = uint64(time.Minute / tickEvery)

// yieldDamaged makes a damaged leader hand over. A new leader first waits for the heartbeat responses that tell who is ready.
func (m *member) yieldDamaged() {
	switch led := m.worker.ticks - m.since; {
	case led > damagedLeadTicks: // one that is ready may lack entries that cannot be read here
		m.handOver(nil)
	case led > 2*heartbeatTicks:
		m.handOver(m.serving(m.log.conf.Voters))
	}
}

// retry tracks how long a member has been without a leader.
type retry struct {
	term         uint64
	ticks, tries int
}

// retryDue counts a tick, and reports whether to campaign again. It applies to a member that has no leader and is not waiting for a
// candidate that it voted for. Each attempt doubles the time until the next, because an election may only be slow.
func (m *member) retryDue(now *raft.BasicStatus) bool {
	r := &m.retry
	if now.Lead != raft.None {
		*r = retry{}
		return false
	}
	voted := now.RaftState == raft.StateFollower && now.GetVote() != raft.None && now.GetVote() != m.host.Node
	if r.ticks++; voted || r.term != now.GetTerm() {
		r.term, r.ticks = now.GetTerm(), 0
	}
	if r.tries == retriesMax || r.ticks < (retryTicks+m.turn(raft.None))<<r.tries {
		return false
	}
	r.ticks, r.tries = 0, r.tries+1
	return true
}

// watchFollowers makes a leader step down if it has not heard from a majority for as long as its followers would wait for it. Raft checks
// the quorum only once per election timeout, and has no call to force the check, so its clock is advanced.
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

// lost handles a node that has become unreachable. If it was the leader, the member forgets it, and campaigns unless another member does
// first. A leader stops assuming that what it sent to the node has arrived.
func (m *member) lost(node uint64) {
	m.serves[node], m.changed = false, true
	if m.leading {
		m.raft.ReportUnreachable(node)
		if m.raft.BasicStatus().LeadTransferee == node {
			m.raft.TransferLeader(m.host.Node) // aborts the transfer
			m.worker.runRoundFor(m)
		}
		return
	}
	if m.noteFollowed(); m.followed.node != node {
		return
	}
	m.followed.lostUntil = m.worker.ticks + lostTicks
	m.forgetLost()
	m.worker.runRoundFor(m)
	if !m.worker.disk.unfit() {
		m.campaignAfter(lostFirst + lostTurn*time.Duration(m.turn(node)))
	}
}

// campaignAfter campaigns after a delay, unless there is a leader or a newer election by then.
func (m *member) campaignAfter(wait time.Duration) {
	term := m.raft.BasicStatus().GetTerm()
	m.host.soon(wait, func() {
		m.worker.call(func() {
			if m.closed || m.dismissed || m.unfit() || !slices.Contains(m.log.conf.Voters, m.host.Node) {
				return
			}
			if now := m.raft.BasicStatus(); now.Lead != raft.None || now.GetTerm() > term && now.GetVote() != raft.None {
				return // another member leads, or is being elected
			}
			m.campaign()
			m.worker.runRoundFor(m)
		})
	})
}

// onVoteRequest is called before raft receives a vote request. If two members are candidates in the same term, the one with the more
// up-to-date log, or else the lower id, retries almost immediately.
func (m *member) onVoteRequest(request *raftpb.Message) {
	now := m.raft.BasicStatus()
	if now.Lead == request.GetFrom() && request.GetTerm() > now.GetTerm() { // the old leader campaigns, and its own lease would block the vote
		m.forgetLeader()
	}
	split := request.GetType() == raftpb.MsgVote && now.RaftState == raft.StateCandidate && request.GetTerm() == now.GetTerm()
	if split && cmp.Or(cmp.Compare(m.log.lastTerm, request.GetLogTerm()), cmp.Compare(m.log.last, request.GetIndex()), cmp.Compare(request.GetFrom(), m.host.Node)) > 0 {
		m.campaignAfter(lostFirst)
	}
}

// forgetLost forgets a leader that has just become unreachable. While the member knows a leader, it refuses its vote to others.
func (m *member) forgetLost() {
	if m.worker.ticks < m.followed.lostUntil && m.raft.BasicStatus().Lead == m.followed.node {
		m.forgetLeader()
	}
}

func (m *member) forgetLeader() {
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
