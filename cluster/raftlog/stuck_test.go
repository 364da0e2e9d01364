package raftlog

import "testing"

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
