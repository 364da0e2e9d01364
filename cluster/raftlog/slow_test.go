package raftlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/store/oplog"
)

// slowDisks is a group of three whose disks take their time, and that is given a batch at each tick.
type slowDisks struct {
	*play
	takes  map[uint64]int // ticks for a sync, by node
	waited map[uint64]int
	busy   bool // other groups write all the time
}

func withSlowDisks(t *testing.T, takes map[uint64]int, busy bool) *slowDisks {
	s := &slowDisks{play: ledByTheFirst(t), takes: takes, waited: map[uint64]int{}, busy: busy}
	t.Cleanup(func() { must(t, s.stage.end()) })
	return s
}

// pass lets ticks pass.
func (s *slowDisks) pass(ticks int) {
	for range ticks {
		for _, id := range s.stage.ids() {
			s.spin(s.stage.actors[id])
		}
		if a := s.leader(); a != nil {
			s.seq++
			must(s.t, a.propose(oplog.Batch{From: oplog.Origin{Session: s.seq, Seq: 1}, Data: []byte("1 x")}))
		}
		s.runJammed(1)
	}
}

// spin ends the sync of a disk when its time has come.
func (s *slowDisks) spin(a *actor) {
	if a.host == nil {
		return
	}
	if a.hang.stuck() {
		s.waited[a.id]++
	}
	if s.waited[a.id] >= s.takes[a.id] {
		s.waited[a.id] = 0
		must(s.t, a.unhang())
	}
	a.hang.set(s.takes[a.id] > 0)
	if s.busy && !a.hang.stuck() {
		r := round{synced: true}
		r.write(a.member).Set([]byte("of another group"), nil)
		a.member.worker.commit(&r)
		a.stage.wait(func() bool { return a.hang.stuck() || a.member.worker.disk.outstanding() == 0 })
	}
}

// leader is who takes batches.
func (s *slowDisks) leader() *actor {
	for _, id := range s.stage.ids() {
		if a := s.stage.actors[id]; a.host != nil && a.member.leading && a.machine.leading {
			return a
		}
	}
	return nil
}

// isSlow tells what the leader says of a member.
func (s *slowDisks) isSlow(node uint64) bool {
	s.leader().member.publishStatus()
	return slices.ContainsFunc(s.leader().host.Status()[0].Peers, func(p Peer) bool { return p.Node == node && p.Slow })
}

// wantSteady checks that one of the given members leads for a while, and that what it is given is applied.
func (s *slowDisks) wantSteady(ticks int, among ...uint64) {
	s.t.Helper()
	a := s.leader()
	if a == nil || !slices.Contains(among, a.id) {
		s.t.Fatalf("none of %v leads:\n%s", among, s.status())
	}
	term, applied := a.member.term, a.machine.state.Count
	s.pass(ticks)
	if s.leader() != a || a.member.term != term || a.machine.state.Count-applied < ticks/2 {
		s.t.Fatalf("%d led in term %d, with %d batches applied. %d ticks later:\n%s", a.id, term, applied, ticks, s.status())
	}
}

// eachSlowness runs a test with syncs from a third of an election's time to several of them, on disks that have other work or none.
// The short form has one length of a sync.
func eachSlowness(t *testing.T, short bool, test func(t *testing.T, takes int, busy bool)) {
	lengths := []int{3, 7, 14, 30, 60}
	if short {
		lengths = []int{14}
	}
	for _, takes := range lengths {
		for _, busy := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d ticks, busy %v", takes, busy), func(t *testing.T) {
				seeded(t, uint64(takes))
				test(t, takes, busy)
			})
		}
	}
}

// TestALeaderStaysWhenMostDisksAreSlow: nobody would do better.
func TestALeaderStaysWhenMostDisksAreSlow(t *testing.T) {
	eachSlowness(t, testing.Short(), func(t *testing.T, takes int, busy bool) {
		all := withSlowDisks(t, map[uint64]int{1: takes, 2: takes, 3: takes}, busy)
		if all.wantSteady(2*slowTicks, 1); all.isSlow(2) != (takes > stallTicks) {
			t.Errorf("2 is slow: %v", all.isSlow(2))
		}
		withSlowDisks(t, map[uint64]int{1: takes, 2: takes}, busy).wantSteady(2*slowTicks, 1)
	})
}

// TestMembersWithSlowDisksElectALeader, whichever of them are slow, and however the leader goes.
func TestMembersWithSlowDisksElectALeader(t *testing.T) {
	for name, fault := range map[string]func(*slowDisks){
		"frozen": func(s *slowDisks) { s.cut([]uint64{1}, true) },
		"killed": func(s *slowDisks) {
			must(s.t, errors.Join(s.stage.actors[1].crash(rand.New(rand.NewPCG(1, 1)), 100), s.stage.lost(1)))
		},
	} {
		for _, slow := range [][]uint64{{2}, {3}, {2, 3}} {
			t.Run(fmt.Sprint(name, slow), func(t *testing.T) {
				eachSlowness(t, testing.Short(), func(t *testing.T, takes int, busy bool) {
					s := withSlowDisks(t, map[uint64]int{slow[0]: takes, slow[len(slow)-1]: takes}, busy)
					s.pass(2 * takes)
					fault(s)
					s.pass(3*electionTicks + 10*takes)
					s.wantSteady(4*takes, 2, 3)
				})
			})
		}
	}
}

// TestALeaderWithASlowDiskHandsOver to a member with a quick one, and is known as slow until it has been quick for a while.
func TestALeaderWithASlowDiskHandsOver(t *testing.T) {
	eachSlowness(t, testing.Short(), func(t *testing.T, takes int, busy bool) {
		s := withSlowDisks(t, map[uint64]int{1: takes + 1}, busy)
		s.pass(slowTicks + 10*takes)
		s.wantSteady(4*takes, 2, 3)
		clear(s.takes)
		if s.pass(electionTicks); !s.isSlow(1) {
			t.Error("it counts as quick at once")
		}
		if s.pass(slowTicks); s.isSlow(1) {
			t.Error("it counts as slow for good")
		}
	})
}

// TestASlowLeaderStaysWhenTheGroupNeedsItsDisk, because a quick member is gone.
func TestASlowLeaderStaysWhenTheGroupNeedsItsDisk(t *testing.T) {
	s := withSlowDisks(t, map[uint64]int{}, false)
	s.cut([]uint64{3}, true)
	s.pass(2)
	s.takes[1] = 2 * stallTicks
	s.wantSteady(2*slowTicks, 1)
}

// TestOneSlowWriteCostsNoLeader, though it is the last for long.
func TestOneSlowWriteCostsNoLeader(t *testing.T) {
	s := withSlowDisks(t, map[uint64]int{1: stallTicks - 2}, false)
	s.pass(1)
	must(t, errors.Join(s.run(stallTicks-3), s.stage.actors[1].unhang(), s.run(2*slowTicks)))
	clear(s.takes)
	s.wantSteady(electionTicks, 1)
}

// TestANodeThatWasFrozenCountsAsSlow for a while: it may freeze again.
func TestANodeThatWasFrozenCountsAsSlow(t *testing.T) {
	s := withSlowDisks(t, map[uint64]int{}, false)
	s.stage.actors[2].host.offerTicks(time.Second)
	if s.pass(electionTicks); !s.isSlow(2) || s.isSlow(3) {
		t.Errorf("slow: 2 %v, 3 %v", s.isSlow(2), s.isSlow(3))
	}
	if s.pass(int(lagTicks)); s.isSlow(2) {
		t.Error("it counts as slow for good")
	}
}
