package raftlog

import (
	"errors"
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

// holdUp lets ticks pass while the workers of some nodes do nothing.
func (p *play) holdUp(ticks int, ids ...uint64) {
	for _, id := range ids {
		p.stage.actors[id].held = true
	}
	must(p.t, p.run(ticks))
	for _, id := range ids {
		p.stage.actors[id].held = false
	}
}

// TestFollowersThatAreHeldUpCostNoLeader, unless they hang: then clients have to be told.
func TestFollowersThatAreHeldUpCostNoLeader(t *testing.T) {
	p := ledByTheFirst(t)
	leader := p.stage.actors[1]
	term := leader.member.term
	must(t, leader.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: 1}, Data: []byte("1 x")}))
	p.holdUp(int(hangTicks), 2, 3)
	if leader.machine.state.Count != 0 {
		t.Errorf("what only the leader has is applied:\n%s", p.status())
	}
	must(t, p.run(2))
	if !leader.member.leading || leader.member.term != term || leader.machine.state.Count != 1 {
		t.Errorf("1 led in term %d:\n%s", term, p.status())
	}
	if p.holdUp(int(hangTicks)+2*electionTicks, 2, 3); leader.member.leading {
		t.Errorf("the others hang:\n%s", p.status())
	}
	must(t, p.stage.end())
}

// TestALeaderThatIsHeldUpIsReplacedOnlyByQuickerMembers.
func TestALeaderThatIsHeldUpIsReplacedOnlyByQuickerMembers(t *testing.T) {
	const heldUp = 2 * electionTicks
	for name, c := range map[string]struct {
		takes map[uint64]int
		stays bool
	}{
		"both are quick": {map[uint64]int{}, false},
		"one is slow":    {map[uint64]int{3: heldUp / 2}, true},
		"both are slow":  {map[uint64]int{2: heldUp / 2, 3: heldUp / 2}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := withSlowDisks(t, c.takes, false)
			s.pass(heldUp)
			s.holdUp(heldUp, 1)
			if replaced := s.stage.actors[2].member.log.hard.Term > s.stage.actors[1].member.term; replaced == c.stays {
				t.Errorf("replaced: %v\n%s", replaced, s.status())
			}
		})
	}
}

// TestALeaderThatIsHeldUpLearnsOfItsSuccessor, so that its machine no longer answers for the group. It can lead again.
func TestALeaderThatIsHeldUpLearnsOfItsSuccessor(t *testing.T) {
	p := ledByTheFirst(t)
	a := p.stage.actors[1]
	p.holdUp(3*electionTicks, 1)
	a.member.applier.pass(&a.tasks)
	if err := a.member.Propose(oplog.Batch{Data: []byte("x")}); a.machine.leading || !errors.Is(err, oplog.ErrNotLeading) {
		t.Errorf("its machine leads: %v; a proposal: %v", a.machine.leading, err)
	}
	must(t, errors.Join(p.run(2), p.transfer(1), p.run(2), a.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: 1}, Data: []byte("1 x")}), p.run(1)))
	if !a.machine.leading || a.machine.state.Count != 1 {
		t.Error(p.status())
	}
	must(t, p.stage.end())
}

// TestDisksThatHangInTurn: one that has been quick again for a second counts as quick.
func TestDisksThatHangInTurn(t *testing.T) {
	p := ledByTheFirst(t)
	p.stage.actors[3].hang.set(true)
	must(t, errors.Join(p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: 1}, Data: []byte("1 x")}), p.run(int(hangTicks))))
	must(t, errors.Join(p.stage.actors[3].unhang(), p.run(int(recentTicks))))
	if p.holdUp(2*electionTicks, 1); !p.stage.actors[2].machine.leading && !p.stage.actors[3].machine.leading {
		t.Error(p.status())
	}
	must(t, p.stage.end())
}
