package raftlog

import (
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

// TestALeaderThatIsStuckInAReadHandsOver to a member that is not, and not for many reads that each end.
func TestALeaderThatIsStuckInAReadHandsOver(t *testing.T) {
	s := withSlowDisks(t, map[uint64]int{}, false)
	reads := func(id uint64) *readWatch { return &s.stage.actors[id].member.applier.reads }
	for range 3 {
		reads(1).mark()
		s.wantSteady(int(stuckTicks)-1, 1)
		reads(1).mark()
	}
	reads(2).mark()
	s.pass(electionTicks)
	reads(1).mark()
	s.pass(int(stuckTicks) + heartbeatTicks)
	s.wantSteady(electionTicks, 3)
	reads(3).mark()
	s.wantSteady(2*int(stuckTicks), 3) // nobody would do better
}

// TestAFollowerThatIsStuckInAReadLags rather than keeping all traffic in memory, and catches up afterwards.
func TestAFollowerThatIsStuckInAReadLags(t *testing.T) {
	const size, count = 1 << 20, 24
	p := ledByTheFirstWith(t, Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30, FlightBytes: 2 * size})
	for _, a := range p.stage.actors {
		a.machine.over() // it need not keep copies
	}
	leader, stuck := p.stage.actors[1], p.stage.actors[3]
	stuck.lags = true
	stuck.member.applier.reads.mark()
	must(t, p.run(int(stuckTicks)+1))
	for seq := range uint64(count) {
		must(t, leader.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: seq + 1}, Data: make([]byte, size)}))
		must(t, p.run(1))
	}
	if held := stuck.member.log.bytes; held > count*size/4 || leader.member.log.handed != leader.member.log.last {
		t.Errorf("it holds %d bytes:\n%s", held, p.status())
	}
	stuck.lags = false
	stuck.member.applier.reads.mark()
	must(t, p.run(10*heartbeatTicks))
	if stuck.member.log.handed != leader.member.log.last {
		t.Errorf("it has not caught up:\n%s", p.status())
	}
	must(t, p.stage.end())
}
