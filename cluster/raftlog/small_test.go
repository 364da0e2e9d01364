package raftlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/oplog"
)

// smallGroup is a group that node 1 has begun alone.
type smallGroup struct {
	*play
	first, second *actor
}

func beginSmall(t *testing.T) *smallGroup {
	seeded(t, 1)
	p := &play{t: t, stage: newStage(Options{}, newHistory()), random: rand.New(rand.NewPCG(1, 1))}
	s := &smallGroup{p, p.stage.add(1, []uint64{1}), p.stage.add(2, nil)}
	p.stage.add(3, nil)
	must(t, p.each(p.stage.ids(), (*actor).start))
	t.Cleanup(func() { must(t, p.stage.end()) })
	return s
}

func (s *smallGroup) reach(voters ...uint64) {
	must(s.t, s.each(s.stage.ids(), func(a *actor) error { return a.host.Reach(theGroup, voters) }))
}

// pair makes node 2 the second voter.
func (s *smallGroup) pair() {
	s.reach(1, 2)
	s.wantLed(s.first, 1, 2)
}

// learn makes node 2 a learner that has everything, and stays one until the next reach.
func (s *smallGroup) learn() {
	s.reach(2)
	for s.second.member.log.blank() {
		must(s.t, s.run(1))
	}
	s.reach()
}

// wantLed demands that the group comes to rest with this leader and these voters, and takes a batch.
func (s *smallGroup) wantLed(leader *actor, voters ...uint64) {
	s.t.Helper()
	must(s.t, s.run(4*electionTicks))
	term, count := leader.member.log.hard.Term, leader.machine.state.Count
	must(s.t, s.run(2*electionTicks))
	if !leader.machine.leading || leader.member.log.hard.Term != term || !slices.Equal(leader.member.log.conf.Voters, voters) {
		s.t.Fatalf("want leader %d in term %d, and voters %v:\n%s", leader.id, term, voters, s.status())
	}
	s.write(leader.id, 1)
	if must(s.t, s.run(1)); leader.machine.state.Count != count+1 {
		s.t.Fatalf("the batch is not applied:\n%s", s.status())
	}
}

func (s *smallGroup) damage() {
	s.second.member.damaged(fmt.Errorf("%w: a test says so", oplog.ErrDamaged))
	must(s.t, s.run(heartbeatTicks))
}

// toggleRead begins a read on node 2 that does not end, or ends it.
func (s *smallGroup) toggleRead() {
	s.second.lags = !s.second.lags
	s.second.member.applier.reads.mark()
	must(s.t, s.run(int(stuckTicks)+2*heartbeatTicks))
}

// toggleDisk makes the disk of node 2 hang in a write, or go on.
func (s *smallGroup) toggleDisk() {
	if s.second.hang.on() {
		must(s.t, s.second.unhang())
		return
	}
	s.second.hang.set(true)
	s.write(1, 1)
	must(s.t, s.run(2*stallTicks))
}

// replace gives node 2 an empty copy, once the leader has released the old one.
func (s *smallGroup) replace() {
	free := false
	for range electionTicks {
		s.cut([]uint64{2}, true)
		s.first.host.Release(theGroup, 2, 0, true, func(said bool) { free = said })
		must(s.t, s.run(1))
	}
	if !free {
		s.t.Fatalf("the copy is not released:\n%s", s.status())
	}
	must(s.t, s.second.empty(s.random))
	s.cut([]uint64{2}, false)
	must(s.t, s.run(int(leavesTicks)))
}

// mayClose asks for the release of node 2 while its copy is open.
func (s *smallGroup) mayClose() (free bool) {
	for i := 0; i < electionTicks && !free; i++ {
		s.first.host.Release(theGroup, 2, 0, false, func(said bool) { free = said })
		must(s.t, s.run(1))
	}
	return free
}

func (s *smallGroup) replaceVoter() {
	if !s.mayClose() {
		s.t.Fatalf("the copy may not close:\n%s", s.status())
	}
	s.replace()
}

// TestADamagedVoterOfTwoStays if the group is to keep both, or the other copy is damaged too.
func TestADamagedVoterOfTwoStays(t *testing.T) {
	s := beginSmall(t)
	s.pair()
	if s.damage(); s.mayClose() {
		t.Fatalf("the group is to keep both:\n%s", s.status())
	}
	s.rot(s.first)
	if s.reach(2); s.mayClose() {
		t.Errorf("both are damaged:\n%s", s.status())
	}
}

// TestAnOnlyCopyWaitsForItsNewMember: the old one keeps leading while the new one cannot, and the move ends when it can.
func TestAnOnlyCopyWaitsForItsNewMember(t *testing.T) {
	for name, c := range map[string]struct {
		join, fault, mend func(*smallGroup)
		voters            []uint64
	}{
		"a damaged learner":          {(*smallGroup).learn, (*smallGroup).damage, (*smallGroup).replace, []uint64{1}},
		"a learner stuck in a read":  {(*smallGroup).learn, (*smallGroup).toggleRead, (*smallGroup).toggleRead, []uint64{1}},
		"a learner whose disk hangs": {(*smallGroup).learn, (*smallGroup).toggleDisk, (*smallGroup).toggleDisk, []uint64{1}},
		"a damaged voter":            {(*smallGroup).pair, (*smallGroup).damage, (*smallGroup).replaceVoter, []uint64{1, 2}},
		"a voter stuck in a read":    {(*smallGroup).pair, (*smallGroup).toggleRead, (*smallGroup).toggleRead, []uint64{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			s := beginSmall(t)
			c.join(s)
			c.fault(s)
			s.reach(2)
			s.wantLed(s.first, c.voters...)
			c.mend(s)
			s.reach(2)
			s.wantLed(s.second, 2)
		})
	}
}

// TestADamagedLeaderKeepsTheIntactCopy, at whichever tick it meets the damage: at some, raft counts no member as active.
func TestADamagedLeaderKeepsTheIntactCopy(t *testing.T) {
	for ticks := range electionTicks {
		t.Run(fmt.Sprint(ticks), func(t *testing.T) {
			s := beginSmall(t)
			s.pair()
			must(t, s.transfer(2))
			must(t, s.run(1+ticks))
			s.reach(2)
			s.damage()
			s.wantLed(s.first, 1, 2)
		})
	}
}

// TestADamagedMemberOfTwoIsNotOfferedTheLead, though it never asks for its release. With a third member it is replaced.
func TestADamagedMemberOfTwoIsNotOfferedTheLead(t *testing.T) {
	s := beginSmall(t)
	s.pair()
	s.damage()
	s.wantLed(s.first, 1, 2)
	if peer := s.first.host.Status()[0].Peers[0]; !peer.Starting {
		t.Errorf("it seems ready to lead: %+v", peer)
	}
	s.reach(1, 2, 3)
	s.wantLed(s.first, 1, 2, 3)
	s.replace()
	s.wantLed(s.first, 1, 2, 3)
}

// TestAnOnlyCopyMovesToASlowDisk all the same: its node may be about to go.
func TestAnOnlyCopyMovesToASlowDisk(t *testing.T) {
	s := beginSmall(t)
	s.learn()
	disks := &slowDisks{play: s.play, takes: map[uint64]int{2: 4}, waited: map[uint64]int{}}
	if disks.pass(slowTicks + 4*electionTicks); !s.second.member.worker.disk.slow {
		t.Fatal("the disk does not count as slow")
	}
	s.reach(2)
	if disks.pass(10 * electionTicks); !s.second.member.votesAlone() {
		t.Error(s.status())
	}
}

// rot damages a message that a snapshot covers, so that no start reads it.
func (s *smallGroup) rot(a *actor) {
	s.write(1, 2000)
	s.write(1, 1)
	must(s.t, s.run(2*heartbeatTicks))
	a.member.applier.do(a.member.applier.snapshotWanted)
	must(s.t, s.run(1))
	key := keys.Generation{Group: theGroup, Number: a.member.entries.Generation()}.Entry(nil, a.member.log.last-1)
	must(s.t, a.store.DB.Set(key, []byte("?"), pebble.Sync))
}

// TestACopyIsReadBeforeItIsTheOnlyOne: its node may have forgotten damage, or never have met it.
func TestACopyIsReadBeforeItIsTheOnlyOne(t *testing.T) {
	for name, pass := range map[string]func(*smallGroup){
		"a restart": func(s *smallGroup) { s.restart(s.second) },
		"time":      func(s *smallGroup) { s.second.member.worker.ticks += intactTicks },
	} {
		for _, rots := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", damage ", rots), func(t *testing.T) {
				s := beginSmall(t)
				if s.pair(); rots {
					s.rot(s.second)
				}
				pass(s)
				if s.reach(2); rots {
					s.wantLed(s.first, 1, 2)
				} else {
					s.wantLed(s.second, 2)
				}
			})
		}
	}
}

// TestARemovalReleasesNobodyBeforeItsCommitIsSynced: after a power failure, the leader would wait for the vote of a copy that is gone.
func TestARemovalReleasesNobodyBeforeItsCommitIsSynced(t *testing.T) {
	s := beginSmall(t)
	s.pair()
	s.damage()
	s.reach(2)
	s.first.member.searchCopy()
	s.first.host.Release(theGroup, 2, 0, false, func(bool) {})
	must(t, s.stage.settle())
	must(t, s.stage.carry(1, 2, 100))
	s.first.hang.set(true)
	must(t, s.stage.carry(2, 1, 100))
	if !s.first.member.votesAlone() {
		t.Fatalf("the removal is not applied:\n%s", s.status())
	}
	if said, err := s.release(1, 2, 0); said == "true\n" {
		must(t, errors.Join(err, s.second.empty(s.random)))
	}
	s.restart(s.first)
	s.wantLed(s.first, 1)
}

// TestAMemberThatIsLeftAloneServesDespiteDamage that it met while others still voted: nobody can take over, or send it a copy.
func TestAMemberThatIsLeftAloneServesDespiteDamage(t *testing.T) {
	s := beginSmall(t)
	s.pair()
	m := s.first.member
	m.searchCopy()
	s.reach(1)
	must(t, s.first.tick())
	m.damaged(entries.ErrDamaged)
	if s.wantLed(s.first, 1); !errors.Is(m.Damage(), oplog.ErrPartly) {
		t.Errorf("damage: %v", m.Damage())
	}
}

// TestTheStatusKeepsUp, also of a member that is alone, and of one that is damaged.
func TestTheStatusKeepsUp(t *testing.T) {
	s := beginSmall(t)
	check := func(a *actor) {
		t.Helper()
		s.write(1, 1)
		must(t, s.run(viewTicks))
		if got := a.host.Status()[0]; got.Last != s.first.member.log.last {
			t.Errorf("the log ends at %d; node %d says %+v", s.first.member.log.last, a.id, got)
		}
	}
	check(s.first)
	s.pair()
	s.damage()
	check(s.second)
}
