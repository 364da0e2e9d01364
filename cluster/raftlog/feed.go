package raftlog

import (
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

const (
	// busyAppends is the number of appends with entries in a tick from which a member's next ones are expected soon.
	busyAppends = 3
	// repeatMax is the size up to which a probe is repeated with its entries.
	repeatMax = 4 << 10
)

// feed is what a leader has lately sent to one member. owner: worker
type feed struct {
	first   uint64 // index of the first entry in the last append with entries
	tick    uint64 // in which that was sent
	appends int    // with entries, in that tick
	busy    bool   // the tick before had busyAppends
}

// note records an append with entries.
func (f *feed) note(first, tick uint64) {
	if f.tick != tick {
		*f = feed{tick: tick, busy: f.tick+1 == tick && f.appends >= busyAppends}
	}
	f.first, f.appends = first, f.appends+1
}

// sendAppend sends an append, without what the member is sent anyway.
//
// Raft announces each commit with an empty append, which is answered: half of all messages. While entries flow, the next ones announce it,
// or else the next heartbeat. Raft also finds lost entries with an empty append, which passes in any tick without entries.
func (m *member) sendAppend(r *round, message *raftpb.Message) {
	to, first := message.GetTo(), message.GetIndex()+1
	f := m.feeds[to]
	switch {
	case len(message.GetEntries()) == 0:
		if f.busy && f.tick == m.worker.ticks {
			return
		}
	case f.first == first && m.isLargeProbe(message):
		// Raft repeats a probe for each heartbeat response, and heartbeats overtake the entries. If the entries were lost, the empty probe
		// is still answered, and they are sent again.
		message.Entries = nil
	default:
		f.note(first, m.worker.ticks)
		m.feeds[to] = f
	}
	m.tellReplicated(message)
	r.send(m, message)
}

func (m *member) isLargeProbe(message *raftpb.Message) bool {
	return proto.Size(message) > repeatMax && m.progress()[message.GetTo()].State == tracker.StateProbe
}
