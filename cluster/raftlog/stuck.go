package raftlog

import (
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// A disk may accept writes and still hang on a read, or fail it for a long time. The whole group then waits for its applier, although other
// members have the same bytes. So a leader that is stuck in a read hands over, and is not made leader again while it is stuck.

// stuckTicks is how long a read may take.
const stuckTicks = uint64(2 * time.Second / tickEvery)

// readWatch detects an applier that is stuck in a read. owner: worker, except for marks
type readWatch struct {
	marks atomic.Uint64 // the applier adds one before each read, and one after it
	seen  uint64
	ticks uint64 // duration of the current read
}

func (r *readWatch) mark() { r.marks.Add(1) }

func (r *readWatch) tick() {
	marks := r.marks.Load()
	if marks != r.seen || marks%2 == 0 {
		r.seen, r.ticks = marks, 0
	}
	r.ticks++
}

func (r *readWatch) stuck() bool { return r.ticks > stuckTicks }

// hasMemoryFor reports whether a follower can keep the entries of a message. They stay in memory until they are applied, so one that is
// stuck in a read takes only so many. It then lags, and catches up later.
func (m *member) hasMemoryFor(message *raftpb.Message) bool {
	return len(message.GetEntries()) == 0 || !m.applier.reads.stuck() || int64(m.log.bytes) < recentBytes+m.host.FlightBytes
}

// yieldIfStuck makes a leader that is stuck in a read hand over to a member that is not.
func (m *member) yieldIfStuck() {
	reads := &m.applier.reads
	if !reads.stuck() {
		return
	}
	if reads.ticks == stuckTicks+1 {
		m.logger.Warn().Msg("a read from the disk has taken two seconds: this node leaves the lead of the group to another that can take it")
	}
	m.handOver(m.serving(m.log.conf.Voters))
}

// serving returns those of nodes that are ready to lead: see Peer.Starting.
func (m *member) serving(nodes []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(nodes), func(id uint64) bool { return !m.serves[id] })
}
