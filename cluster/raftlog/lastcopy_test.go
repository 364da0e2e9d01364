package raftlog

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/oplog"
)

// runTimer runs f to its end. A search that meets damage waits for the applier meanwhile.
func (a *actor) runTimer(f func()) {
	if a.member == nil || !a.member.searching || a.lags || a.held {
		f()
		return
	}
	var ended atomic.Bool
	go func() {
		f()
		ended.Store(true)
		a.stage.nudge()
	}()
	a.stage.wait(func() bool {
		a.member.applier.pass(&a.tasks)
		return ended.Load()
	})
}

// spoil damages a stored entry, unknown to its member.
func (p *play) spoil(a *actor, index uint64) {
	key := keys.Generation{Group: theGroup, Number: a.member.entries.Generation()}.Entry(nil, index)
	must(p.t, a.store.DB.Set(key, []byte("?"), pebble.Sync))
}

// writeMany has node 1 commit an entry for each of so many messages, and returns the index of the first.
func (p *play) writeMany(count int) (first uint64) {
	first = p.stage.actors[1].member.log.last + 1
	for range count {
		p.write(1, 1)
		must(p.t, p.run(heartbeatTicks))
	}
	return first
}

func (p *play) snapshotAll() {
	for _, a := range p.stage.actors {
		a.member.applier.do(a.member.applier.snapshotWanted)
	}
	must(p.t, p.run(1))
}

// releases asks nodes 1 and 2 for so many ticks to release node 3.
func (p *play) releases(closed bool, ticks uint64) (free bool) {
	for ; ticks > 0 && !free; ticks-- {
		for id := uint64(1); id <= 2; id++ {
			p.stage.actors[id].host.Release(theGroup, 3, 0, closed, func(said bool) { free = free || said })
		}
		must(p.t, p.run(1))
	}
	return free
}

// TestACopyIsReleasedOnlyForAnIntactOne: otherwise it may have the last readable bytes of a message.
func TestACopyIsReleasedOnlyForAnIntactOne(t *testing.T) {
	for name, c := range map[string]struct {
		spoilt         []uint64
		messages       int
		snapshot, free bool
	}{
		"both others are damaged":        {[]uint64{1, 2}, 2, true, false},
		"both, after their snapshots":    {[]uint64{1, 2}, 2, false, false},
		"both, in a message that's gone": {[]uint64{1, 2}, scribeKeeps + 1, true, true},
		"only the leader":                {[]uint64{1}, 2, true, true},
	} {
		for _, closed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", closed ", closed), func(t *testing.T) {
				seeded(t, 1)
				p := ledByTheFirst(t)
				first := p.writeMany(c.messages)
				if c.snapshot {
					p.snapshotAll()
				}
				for _, id := range c.spoilt {
					p.spoil(p.stage.actors[id], first)
				}
				p.stage.actors[3].member.damaged(oplog.ErrDamaged)
				p.cut([]uint64{3}, closed)
				if free := p.releases(closed, 4*excusedTicks); free != c.free {
					t.Errorf("released: %v\n%s", free, p.status())
				}
				must(t, p.stage.end())
			})
		}
	}
}

// TestOneSearchServesAWholeRelease: a node that leaves needs a yes from all its groups at once, however long they take to be read.
func TestOneSearchServesAWholeRelease(t *testing.T) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	if !p.releases(false, 2*excusedTicks) {
		t.Fatal(p.status())
	}
	leader := p.stage.actors[1]
	must(t, p.run(int(intactTicks)))
	p.spoil(leader, p.writeMany(2)) // only another search would notice
	if !p.releases(false, electionTicks) || !p.releases(true, electionTicks) {
		t.Errorf("the copy was searched again:\n%s", p.status())
	}
	if p.releases(true, 2); !leader.member.unfit() {
		t.Error("the copy was not searched for the next release")
	}
	must(t, p.stage.end())
}

// TestAGroupWithoutAnIntactCopyKeepsItsLeader until a member is able to serve.
func TestAGroupWithoutAnIntactCopyKeepsItsLeader(t *testing.T) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	for _, id := range []uint64{2, 3, 1} { // each remembers the others as ready
		must(t, p.transfer(id))
		must(t, p.run(electionTicks))
	}
	first := p.stage.actors[1].member
	term := first.log.hard.Term
	for _, a := range p.stage.actors {
		a.member.damaged(oplog.ErrDamaged)
	}
	for range 20 {
		for id, a := range p.stage.actors {
			a.host.Release(theGroup, id, 0, false, func(bool) {})
		}
		must(t, p.run(2*electionTicks))
	}
	if changes := first.log.hard.Term - term; changes > 1 {
		t.Errorf("%d changes of leader in 20 s", changes)
	}
	first.refuses = nil
	if must(t, p.run(electionTicks)); !first.leading {
		t.Error(p.status())
	}
	must(t, p.stage.end())
}

// TestDamageInAMessageThatIsGoneStopsNoSnapshot, unlike damage in one that is still needed.
func TestDamageInAMessageThatIsGoneStopsNoSnapshot(t *testing.T) {
	s := beginSmall(t)
	first := s.writeMany(scribeKeeps + 1)
	s.snapshotAll()
	s.spoil(s.first, first)
	s.pair()
	must(t, s.first.member.Damage())
	s.spoil(s.first, s.writeMany(2))
	s.reach(1, 2, 3)
	s.wantLed(s.second, 1, 2, 3)
}

// TestADamagedLeaderGivesUpOnAMemberThatCannotCatchUp: the one that has everything may only be starting.
func TestADamagedLeaderGivesUpOnAMemberThatCannotCatchUp(t *testing.T) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	first, starting := p.stage.actors[1], p.stage.actors[2]
	starting.member.worker.started, starting.host.Serving = false, func() bool { return false }
	must(t, p.run(int(damagedLeadTicks)))
	p.cut([]uint64{3}, true)
	index := p.writeMany(2)
	p.snapshotAll()
	must(t, first.member.log.compact(index+1))
	p.spoil(first, index)
	p.cut([]uint64{3}, false)
	if must(t, p.run(4*electionTicks)); !starting.member.leading {
		t.Error(p.status())
	}
	must(t, p.stage.end())
}
