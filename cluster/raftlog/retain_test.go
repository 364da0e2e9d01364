package raftlog

import (
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/tracker"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// backlog is a group of three that holds far more than it writes between two snapshots.
type backlog struct {
	*play
	seq  uint64
	size int // of a batch
}

// newBacklog writes so many batches that stay. Later ones are dead at once.
func newBacklog(t *testing.T, live, size int) *backlog {
	t.Helper()
	led := ledByTheFirstWith
	if live*size > 1<<20 {
		led = ledOnRealFiles
	}
	b := &backlog{play: led(t, Options{SnapshotBytes: 1000, GarbageBytes: 1000}), size: size}
	for _, a := range b.stage.actors {
		a.machine.backlog = live
	}
	b.write(live)
	return b
}

// write has the first node commit batches. Messages are carried, streams are not.
func (b *backlog) write(n int) {
	for range n {
		b.seq++
		must(b.t, b.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: b.seq}, Data: fmt.Appendf(nil, "%0*d", b.size, b.seq)}))
		must(b.t, b.each(b.stage.ids(), (*actor).tick))
		for _, way := range slices.Repeat([][2]uint64{{1, 2}, {2, 1}, {1, 3}, {3, 1}}, 2) {
			must(b.t, b.stage.carry(way[0], way[1], 1<<20))
		}
	}
}

// without writes while the third node is away. It does not campaign meanwhile: nobody hears it.
func (b *backlog) without(n int) {
	b.cut([]uint64{3}, true)
	must(b.t, b.stage.lost(3))
	b.write(n)
}

// returns lets the third node catch up, and wants it to have been sent the group's state so many times.
func (b *backlog) returns(states uint64) {
	b.t.Helper()
	b.cut([]uint64{3}, false)
	must(b.t, b.run(3*electionTicks))
	a := b.stage.actors[3]
	if got := a.member.entries.Generation(); got != states || a.machine.state.Count != int(b.seq) {
		b.t.Errorf("it was sent %d states, and has %d of %d batches:\n%s", got, a.machine.state.Count, b.seq, b.status())
	}
	must(b.t, a.machine.read())
	must(b.t, b.stage.end())
}

// kept is how many entries the leader can still send.
func (b *backlog) kept() uint64 {
	l := b.stage.actors[1].member.log
	return l.last - l.compacted.index
}

// behind is what the leader says of the third node.
func (b *backlog) behind() bool {
	must(b.t, b.run(viewTicks))
	return slices.ContainsFunc(b.stage.actors[1].host.Status()[0].Peers, func(p Peer) bool { return p.Node == 3 && p.Behind })
}

// TestAShortAbsenceCostsOnlyWhatWasMissed, not the whole backlog.
func TestAShortAbsenceCostsOnlyWhatWasMissed(t *testing.T) {
	b := newBacklog(t, 200, 1000)
	if b.behind() {
		t.Error("it counts as behind, and has everything")
	}
	b.without(40)
	if !b.behind() {
		t.Error("nothing says that another leader could not serve it")
	}
	b.returns(0)
}

// TestNoMemberKeepsWhatAllHave, so that it is gone before a flush writes it again.
func TestNoMemberKeepsWhatAllHave(t *testing.T) {
	b := passingThrough(t)
	for id, a := range b.stage.actors {
		if held := a.host.HeldBytes(); held > cheapMost { // this machine has its live batches in its state, so snapshots are 3 MiB apart
			t.Errorf("node %d holds %d bytes", id, held)
		}
	}
	b.returns(0)
}

// TestFollowersKeepWhatOneLacks: the next leader sends it entries, and no state.
func TestFollowersKeepWhatOneLacks(t *testing.T) {
	b := passingThrough(t)
	b.without(640)
	must(t, b.transfer(2))
	must(t, b.run(3))
	if !b.stage.actors[2].member.leading {
		t.Fatalf("the second does not lead:\n%s", b.status())
	}
	b.returns(0)
}

// passingThrough is a group with the usual options that has written 6 MiB, of which next to nothing lives.
func passingThrough(t *testing.T) *backlog {
	t.Helper()
	b := &backlog{play: ledOnRealFiles(t, Options{}), size: 8 << 10}
	for _, a := range b.stage.actors {
		a.machine.backlog = 1
	}
	b.write(768)
	return b
}

// TestAGrowingBacklogIsSentAsEntries, however much was missed: they are kept anyway.
func TestAGrowingBacklogIsSentAsEntries(t *testing.T) {
	b := newBacklog(t, 100, 1000)
	for _, a := range b.stage.actors {
		a.machine.backlog = 300
	}
	b.without(200)
	b.returns(0)
}

// TestNothingIsKeptForAMemberThatHasMissedTooMuch: it needs the state anyway.
func TestNothingIsKeptForAMemberThatHasMissedTooMuch(t *testing.T) {
	b := newBacklog(t, 200, 1000)
	b.without(100)
	if kept := b.kept(); kept > 10 || b.behind() {
		t.Errorf("%d entries are kept", kept)
	}
	b.returns(1)
}

// TestAMemberWhoseDiskHangsIsNotCatchingUp, although it answers heartbeats. What is kept for it would fill the leader's disk.
func TestAMemberWhoseDiskHangsIsNotCatchingUp(t *testing.T) {
	b := newBacklog(t, 20, 1000)
	third := b.stage.actors[3]
	third.hang.set(true)
	if b.write(2 * stallTicks); b.kept() < 2*stallTicks {
		t.Errorf("a stall costs it a whole state: %d entries are kept", b.kept())
	}
	if b.write(int(hangTicks)); b.kept() > 10 {
		t.Errorf("%d entries are kept", b.kept())
	}
	must(t, third.unhang())
	b.returns(2) // the first was under way during the hang
}

// TestAFullDiskEndsWhatIsKeptForOthers, also if the group is idle and its snapshot is new.
func TestAFullDiskEndsWhatIsKeptForOthers(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	b := newBacklog(t, 20, 300<<10)
	b.without(4)
	if kept := b.kept(); kept < 4 {
		t.Fatalf("%d entries are kept", kept)
	}
	b.stage.actors[1].host.FreeSpace()
	must(t, b.run(1))
	if kept := b.kept(); kept > 1 {
		t.Errorf("%d entries are still kept", kept)
	}
	b.returns(1)
}

// TestALongTransferIsTheOnlyOne: what is written while it lasts is kept, or each transfer would be followed by another. That holds also if
// the member answers no heartbeats meanwhile.
func TestALongTransferIsTheOnlyOne(t *testing.T) {
	for _, silent := range []bool{false, true} {
		b := newBacklog(t, 200, 1000)
		b.without(100)
		b.cut([]uint64{3}, false)
		b.write(electionTicks)
		b.cut([]uint64{3, 1}, silent)
		b.write(140)
		if !b.stage.isStreaming(1, 3) {
			t.Fatalf("no state is under way:\n%s", b.status())
		}
		b.returns(1)
	}
}

// TestNothingIsKeptBehindATransferThatStandsStill during a disk alarm. A member whose disk hangs falls silent in the end, and reports nothing.
func TestNothingIsKeptBehindATransferThatStandsStill(t *testing.T) {
	b := newBacklog(t, 200, 1000)
	b.without(100)
	b.cut([]uint64{3}, false)
	b.write(electionTicks)
	b.cut([]uint64{3}, true)
	for range stillChecks {
		b.stage.actors[1].host.FreeSpace()
	}
	if b.write(140); !b.stage.isStreaming(1, 3) || b.kept() >= 100 {
		t.Errorf("%d entries are kept:\n%s", b.kept(), b.status())
	}
	must(t, b.stage.end())
}

// TestWhoDependsOnWhatTheLeaderRetains: another leader would have to send it the whole state.
func TestWhoDependsOnWhatTheLeaderRetains(t *testing.T) {
	m := &member{log: &raftLog{head: &entries.Head{Index: 30}}, retained: retention{trail: 20}}
	m.log.compacted.index = 10
	for name, c := range map[string]struct {
		progress tracker.Progress
		depends  bool
	}{
		"followers have what it lacks": {tracker.Progress{State: tracker.StateReplicate, Match: 20}, false},
		"they may have removed it":     {tracker.Progress{State: tracker.StateReplicate, Match: 19}, true},
		"a snapshot has passed it":     {tracker.Progress{State: tracker.StateProbe, Next: 30}, true},
		"no snapshot has passed it":    {tracker.Progress{State: tracker.StateProbe, Next: 31}, false},
	} {
		if m.needsKept(&c.progress) != c.depends {
			t.Errorf("%s: %v", name, !c.depends)
		}
	}
}

// TestAFullDiskFreesWhatAMemberNoLongerLacks: the alarm blocks publishers, so no entry comes that would have it freed. That takes no snapshot.
func TestAFullDiskFreesWhatAMemberNoLongerLacks(t *testing.T) {
	seeded(t, 1)
	b := &backlog{play: ledOnRealFiles(t, Options{}), size: 1}
	for _, a := range b.stage.actors {
		a.machine.backlog = scribeKeeps
	}
	b.write(scribeKeeps)
	b.size = 300 << 10
	b.without(4)
	leader := b.stage.actors[1]
	alarm := func() int64 {
		leader.host.FreeSpace()
		must(t, b.run(1))
		return leader.host.HeldBytes()
	}
	if held := alarm(); held < cheapBytes {
		t.Fatalf("only %d bytes are kept for the third", held)
	}
	a := leader.member.applier
	head := a.head
	a.freeSpace()
	if leader.pass(); a.compacting() {
		t.Error("it compacts again, and nothing can be freed")
	}
	b.size = 1
	b.write(1)
	b.cut([]uint64{3}, false)
	must(t, b.run(electionTicks))
	a.freeSpace()
	a.packing = true // meanwhile
	if leader.pass(); a.writing {
		t.Fatal("two compactions run at once")
	}
	a.packing = false
	if held := alarm(); held > cheapBytes/16 || a.head != head {
		t.Errorf("%d bytes are held; the snapshot is the same: %v", held, a.head == head)
	}
	b.returns(0)
}
