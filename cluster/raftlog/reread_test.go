package raftlog

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// TestALargeEntryIsReadOnceWhileItTravels to a member that has missed it, and then leaves the memory.
func TestALargeEntryIsReadOnceWhileItTravels(t *testing.T) {
	const size = 2 * recentBytes
	b := &backlog{play: ledOnRealFiles(t, Options{}), seq: 1}
	leader := b.stage.actors[1]
	b.cut([]uint64{3}, true)
	must(t, b.stage.lost(3))
	must(t, leader.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: 1}, Data: make([]byte, size)}))
	must(t, b.run(1))
	b.commitEach(1)
	b.cut([]uint64{3}, false)
	b.jam(true)
	b.runJammed(3 * electionTicks)
	if times := leader.member.log.read / size; times != 1 {
		t.Errorf("it is read %d times", times)
	}
	b.jam(false)
	must(t, b.run(2*electionTicks))
	b.allApplied("with free links")
	if held := leader.member.log.reread; held.entry != nil || held.full != nil {
		t.Error("it stays in memory")
	}
	must(t, b.stage.end())
}

func TestOverwrittenEntriesLeaveTheMemory(t *testing.T) {
	var l raftLog
	l.append([]*raftpb.Entry{{Index: new(uint64(1))}, {Index: new(uint64(2))}})
	l.append([]*raftpb.Entry{{Index: new(uint64(1))}})
	if l.recent[:2][1] != nil {
		t.Error("the second is still referred to")
	}
}
