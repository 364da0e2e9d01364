package raftlog

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/entries"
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

// TestNothingIsRememberedOfEntriesThatMayBeReplaced: those from before a start are read from the disk, and need not be committed.
func TestNothingIsRememberedOfEntriesThatMayBeReplaced(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	defer n.stop()
	l := &raftLog{entries: entries.New(n.store, 1), last: 3}
	for term := uint64(1); term <= 2; term++ {
		b := n.store.NewBatch()
		for index := uint64(1); index <= l.last; index++ {
			l.entries.AppendTo(b, &entries.Entry{Index: index, Term: term, Data: []byte("too long")})
		}
		n.store.CommitLazily(b)
		for _, index := range []uint64{2, 1, 2} {
			if got, err := l.Term(index); got != term {
				t.Errorf("term %d: entry %d is of term %d: %v", term, index, got, err)
			}
		}
		for _, index := range []uint64{2, 1, 2} {
			if list, err := l.Entries(index, l.last+1, 1); err != nil || list[0].GetTerm() != term {
				t.Errorf("term %d: %v, %v", term, list, err)
			}
		}
	}
}

// TestADamagedEntryCountsAsCompactedOnlyOnceItIsApplied: before that, raft would take it for a conflict, and replace entries that the member
// has acknowledged.
func TestADamagedEntryCountsAsCompactedOnlyOnceItIsApplied(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	defer n.stop()
	l := &raftLog{entries: entries.New(n.store, 1), last: 3, handed: 1, damaged: func(error) {}}
	for index, want := range map[uint64]error{1: raft.ErrCompacted, 2: entries.ErrDamaged} {
		if _, err := l.Term(index); !errors.Is(err, want) {
			t.Errorf("entry %d: %v", index, err)
		}
	}
}

// TestEntriesStayInMemoryUntilTheyAreApplied, however large: raft may ask for them before the round's batch is in the store.
func TestEntriesStayInMemoryUntilTheyAreApplied(t *testing.T) {
	var l raftLog
	for index := uint64(1); index <= 3; index++ {
		l.append([]*raftpb.Entry{{Index: &index, Data: make([]byte, recentBytes)}})
		l.handed = 1
	}
	if first := l.recentFirst(); first != 2 {
		t.Errorf("those from %d on are in memory", first)
	}
}
