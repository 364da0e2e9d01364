package raftlog

import "go.etcd.io/raft/v3"

// A vote counts when it is on the voter's disk. Where that takes longer than an election's time, each election would be given up for the next
// before it ends. So the clock by which a member campaigns slows down: with the lag of its own disk, which also lets quicker members go first, and
// with every election that gives no leader, because it does not know how slow the others are.
const (
	hastyElections = 1 + retriesMax // so many fail before that counts
	doublingsMax   = 4              // the clock is never slower than by so many doublings
)

// patience is a member's clock for elections.
type patience struct {
	term      uint64
	elections int    // that have begun since there was a leader
	waited    uint64 // ticks since the clock moved
}

// electionTick lets a tick pass for a member that does not lead, and tells whether its clock for elections moves.
func (m *member) electionTick() bool {
	p, now := &m.patience, m.raft.BasicStatus()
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

// forgetSilentLeader is for members for which raft's clock is slow or stands still. They would vote for nobody while they count on that leader.
func (m *member) forgetSilentLeader() {
	if leader := m.raft.BasicStatus().Lead; leader != raft.None && m.worker.ticks >= m.heard[leader]+electionTicks {
		m.forgetLeader()
	}
}
