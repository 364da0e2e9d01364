package raftlog

import "go.etcd.io/raft/v3/raftpb"

// A leader reads the entries for a member that catches up on the worker, and none of its groups commits before a round ends. Raft
// would fill the member's whole window at its first response. So each round reads only a little, and the responses to that bring the rest.

// readMax is how much a round reads from the disk for such members, give or take one message.
const readMax = 2 << 20

// hasReadEnough reports whether the round may read no more. A nil round has no limit.
func (r *round) hasReadEnough() bool {
	return r != nil && (r.read >= readMax || r.read > 0 && r.late())
}

// late reports whether a tick waits for a round that reads. On a slow disk, readMax would take longer than an election timeout.
func (r *round) late() bool { return r != nil && r.ticksDue.Load() > 0 }

// needsDiskRead reports whether raft would answer a message with entries from the disk. It must wait for a round that may still read:
// if it is the last response, nothing else would ask for more before the next heartbeat.
func (m *member) needsDiskRead(message *raftpb.Message) bool {
	accepts := message.GetType() == raftpb.MsgAppResp && !message.GetReject()
	return accepts && message.GetFrom() != m.host.Node && message.GetIndex()+1 < m.log.recentFirst()
}

// limitReads counts what f reads from the disk against the round. Beyond the limit raft gets no entries, which it tolerates only when it
// wants them for other members.
func (m *member) limitReads(r *round, f func()) {
	m.log.round, r.ticksDue = r, &m.worker.standIn.due
	f()
	m.log.round = nil
}

// stepWithin gives raft a message, with limited reads if it is a member's response to its leader.
func (m *member) stepWithin(r *round, message *raftpb.Message) (err error) {
	if kind := message.GetType(); kind != raftpb.MsgAppResp && kind != raftpb.MsgHeartbeatResp {
		return m.raft.Step(message)
	}
	m.limitReads(r, func() { err = m.raft.Step(message) })
	return err
}

// countRead records bytes of entries that were read from the disk.
func (l *raftLog) countRead(bytes uint64) {
	l.read += bytes
	if l.round != nil {
		l.round.read += bytes
	}
}
