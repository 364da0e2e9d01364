package raftlog

import "go.etcd.io/raft/v3"

// A vote counts only when it is on the voter's disk. If that takes longer than an election timeout, each election would be abandoned for
// the next before it ends. So a member's election clock slows down. It does so with the lag of the member's own disk, which also lets
// faster members campaign first, and with every failed election, because the member does not know how slow the others are.
const (
	hastyElections = 1 + retriesMax // this many elections may fail before the backoff starts
	doublingsMax   = 4              // the clock slows by at most this many doublings
)

// electionClock is a member's clock for elections.
type electionClock struct {
	term      uint64
	elections int    // begun since there was last a leader
	waited    uint64 // ticks since the clock advanced
}

// electionTick counts a tick for a member that does not lead, and reports whether its election clock advances.
func (m *member) electionTick() bool {
	p, now := &m.electionClock, m.raft.BasicStatus()
	if now.Lead != raft.None {
		p.elections = 0
	} else if now.GetTerm() != p.term {
		p.elections++
	}
	p.term = now.GetTerm()
	backoff := uint64(1) << min(max(p.elections-hastyElections, 0), doublingsMax)
	if p.waited++; p.waited < max(backoff, min(m.worker.disk.lag()/2, 1<<doublingsMax)) {
		m.forgetSilentLeader()
		return false
	}
	p.waited = 0
	return true
}

// forgetSilentLeader forgets a leader that has been silent for an election timeout. It is for members whose raft clock is slowed or
// stopped: they would refuse all votes while they still know that leader.
func (m *member) forgetSilentLeader() {
	if leader := m.raft.BasicStatus().Lead; leader != raft.None && m.worker.ticks >= m.heard[leader]+electionTicks {
		m.forgetLeader()
	}
}
