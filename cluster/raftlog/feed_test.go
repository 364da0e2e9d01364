package raftlog

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// busyGroup returns a group of three whose leader has sent many entries in the last tick, and one in this.
func busyGroup(t *testing.T) *backlog {
	t.Helper()
	b := &backlog{play: ledByTheFirstWith(t, Options{})}
	b.commitEach(busyAppends)
	must(t, b.run(1))
	b.commitEach(1)
	return b
}

// commitEach commits batches one by one within a tick, and returns how many appends the third node is sent.
func (b *backlog) commitEach(n int) (sent int) {
	for range n {
		b.seq++
		must(b.t, b.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: b.seq}, Data: []byte("batch")}))
		sent += b.exchange()
	}
	return sent
}

// exchange carries messages and their answers without a tick, and returns how many appends the third node is sent.
func (b *backlog) exchange() (sent int) {
	for range 3 {
		for _, m := range decoded(b.stage.link(1, 3).messages) {
			if m.GetType() == raftpb.MsgApp {
				sent++
			}
		}
		for _, way := range [][2]uint64{{1, 2}, {1, 3}, {2, 1}, {3, 1}} {
			must(b.t, b.stage.carry(way[0], way[1], 1<<20))
		}
	}
	return sent
}

func (b *backlog) allApplied(when string) {
	b.t.Helper()
	for id, a := range b.stage.actors {
		if a.machine.state.Count != int(b.seq) {
			b.t.Errorf("%s, node %d has applied %d of %d batches", when, id, a.machine.state.Count, b.seq)
		}
	}
}

func TestCommitsRideWithTheNextEntries(t *testing.T) {
	b := busyGroup(t)
	if sent := b.commitEach(10); sent != 10 {
		t.Errorf("10 entries take %d appends", sent)
	}
	must(t, b.run(heartbeatTicks))
	b.allApplied("after a heartbeat")
	b.commitEach(1)
	b.allApplied("in a quiet group")
	must(t, b.stage.end())
}

// TestTheLastEntriesOfABurstAreSentAgain if they were lost, although no others follow.
func TestTheLastEntriesOfABurstAreSentAgain(t *testing.T) {
	b := busyGroup(t)
	b.stage.link(1, 2).cutOff(true)
	b.stage.link(1, 3).cutOff(true)
	b.commitEach(busyAppends)
	b.stage.link(1, 2).cutOff(false)
	b.stage.link(1, 3).cutOff(false)
	must(t, b.run(2*heartbeatTicks))
	b.allApplied("after two heartbeats")
	must(t, b.stage.end())
}

// TestAMemberOfABusyGroupLearnsOfItsRemoval at once: no later entry or heartbeat would tell it.
func TestAMemberOfABusyGroupLearnsOfItsRemoval(t *testing.T) {
	b := busyGroup(t)
	b.commitEach(busyAppends)
	b.stage.actors[1].member.intactUntil = intactTicks // a search would let the group become quiet
	must(t, b.stage.actors[1].host.Reach(theGroup, []uint64{1, 2}))
	must(t, b.stage.actors[1].tick())
	b.exchange()
	if !b.stage.actors[3].member.removed() {
		t.Errorf("it takes itself for a member:\n%s", b.status())
	}
	must(t, b.stage.end())
}
