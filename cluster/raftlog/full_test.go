package raftlog

import (
	"fmt"
	"slices"
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

// reserveOnly is free space within the store's reserve, though enough for it to go on.
const reserveOnly = 40 << 20

// write hands the next batch, of about this size, to a node.
func (p *play) write(id uint64, size int) {
	p.t.Helper()
	p.seq++
	must(p.t, p.stage.actors[id].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: p.seq}, Data: fmt.Append(make([]byte, size), p.seq)}))
}

// TestAGroupMovesToADiskThatWasFull for a moment. Voters of so small a group are not always replaced, so the new one must not be given up.
func TestAGroupMovesToADiskThatWasFull(t *testing.T) {
	seeded(t, 1)
	p := &play{t: t, stage: newStage(Options{}, newHistory())}
	from, to := p.stage.add(1, []uint64{1}), p.stage.add(2, nil)
	must(t, p.each(p.stage.ids(), (*actor).start))
	must(t, p.each(p.stage.ids(), func(a *actor) error { return a.host.Reach(theGroup, []uint64{2}) }))
	for to.member.log.blank() {
		must(t, p.run(1))
	}
	p.cut([]uint64{2}, true)
	p.write(1, roomLeast)
	p.cut([]uint64{2}, false)
	to.space.free.Store(0)
	if must(t, p.run(5)); to.machine.state.Count > 0 {
		t.Fatal("the full disk has taken the entry")
	}
	to.space.free.Store(1 << 40)
	must(t, p.run(10*electionTicks))
	if err := to.member.Damage(); err != nil || !slices.Equal(to.member.log.conf.Voters, []uint64{2}) || from.machine.leading {
		t.Errorf("damage: %v\n%s", err, p.status())
	}
	must(t, p.stage.end())
}

// TestAFullDiskTakesWhatTheGroupNeeds: new entries at once, and those that it has missed if the group does not release its copy.
func TestAFullDiskTakesWhatTheGroupNeeds(t *testing.T) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	full := p.stage.actors[3]
	full.space.free.Store(0)
	p.write(1, roomLeast)
	if must(t, p.run(3)); full.machine.state.Count != 1 || full.member.unfit() {
		t.Errorf("a new entry is not taken:\n%s", p.status())
	}
	full.space.free.Store(reserveOnly)
	p.cut([]uint64{3}, true)
	p.write(1, roomLeast)
	must(t, p.run(1))
	p.cut([]uint64{3}, false)
	if must(t, p.run(electionTicks)); full.machine.state.Count != 1 || !full.member.unfit() {
		t.Errorf("the copy is not given up:\n%s", p.status())
	}
	if must(t, p.run(int(roomTicks))); full.machine.state.Count != 2 {
		t.Errorf("the member stays behind:\n%s", p.status())
	}
	must(t, p.stage.end())
}

// askWhileSearching has node 3 ask for its release every second, for so many ticks, while no search of the others ends.
func (p *play) askWhileSearching(ticks uint64) {
	for range ticks / viewTicks {
		for id := uint64(1); id <= 2; id++ {
			p.stage.actors[id].member.searching = true
		}
		if p.releases(false, 1) {
			p.t.Fatal("the copy is released")
		}
		must(p.t, p.run(viewTicks-1))
	}
}

// TestAFullDiskWaitsWhileTheLeaderReadsItsCopy, however long that takes, unless the group needs it meanwhile.
func TestAFullDiskWaitsWhileTheLeaderReadsItsCopy(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	for name, c := range map[string]struct {
		then   func(*play)
		needed bool
	}{
		"the group commits":       {func(p *play) { p.write(1, roomLeast) }, false},
		"the leader changes":      {func(p *play) { must(p.t, p.transfer(2)) }, false},
		"the third is lost":       {func(p *play) { p.cut([]uint64{2}, true) }, true},
		"the third's disk stalls": {func(p *play) { p.stage.actors[2].hang.set(true); p.write(1, 1) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			p, full := fullAndBehind(t, reserveOnly)
			if p.askWhileSearching(2 * roomTicks); full.machine.state.Count > 0 {
				t.Error("the full disk has taken the entry")
			}
			c.then(p)
			if p.askWhileSearching(roomTicks + 2*viewTicks); full.machine.state.Count > 0 != c.needed {
				t.Errorf("needed: %v\n%s", c.needed, p.status())
			}
			must(t, p.stage.actors[2].unhang())
			must(t, p.stage.end())
		})
	}
}

// fullAndBehind returns a group whose third member has so many bytes free, and has missed an entry.
func fullAndBehind(t *testing.T, free uint64) (*play, *actor) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	full := p.stage.actors[3]
	full.space.free.Store(free)
	p.cut([]uint64{3}, true)
	p.write(1, 1<<20) // a message of its own
	must(t, p.run(1))
	p.cut([]uint64{3}, false)
	return p, full
}

// TestAFullDiskWaitsWhileLeadersChange: none lasts long enough to release the copy, but each commits without it.
func TestAFullDiskWaitsWhileLeadersChange(t *testing.T) {
	p, full := fullAndBehind(t, reserveOnly)
	for i := range 2 * roomTicks / viewTicks {
		must(t, p.run(viewTicks))
		must(t, p.transfer(2-i%2))
	}
	if full.machine.state.Count > 0 {
		t.Errorf("the full disk has taken the entry:\n%s", p.status())
	}
	must(t, p.stage.end())
}

// TestTheLastBytesAreNotTaken even for a group that needs the member: the process would end, and all its groups would lose it.
func TestTheLastBytesAreNotTaken(t *testing.T) {
	p, full := fullAndBehind(t, 1<<20)
	p.cut([]uint64{2}, true)
	if must(t, p.run(2*int(roomTicks))); full.machine.state.Count > 0 {
		t.Errorf("the full disk has taken the entry:\n%s", p.status())
	}
	full.space.free.Store(reserveOnly)
	if must(t, p.run(2*int(intakeTicks))); full.machine.state.Count == 0 {
		t.Errorf("the member stays behind:\n%s", p.status())
	}
	must(t, p.stage.end())
}

// TestSmallAppendsDoNotFillTheDisk: a leader whose reads are slow sends one entry at a time.
func TestSmallAppendsDoNotFillTheDisk(t *testing.T) {
	const size = roomLeast / 2
	p := behindBy(t, recentBytes+readMax, size)
	leader, full := p.stage.actors[1], p.stage.actors[3]
	had, due := full.member.log.last, &leader.member.worker.standIn.due
	for range heartbeatTicks {
		must(t, leader.tick())
	}
	full.space.free.Store(0)
	due.Store(1)
	for range 20 {
		p.gatherAnswers()
		for more := true; more; {
			more = leader.pass()
		}
	}
	due.Store(0)
	if taken := (full.member.log.last - had) * size; taken > roomLeast {
		t.Errorf("the full disk has taken %d bytes", taken)
	}
	must(t, p.stage.end())
}

// TestAMissedEntryIsTakenOnlyIfItFits, whether beside the store's reserve or, for a group that needs the member, within it.
func TestAMissedEntryIsTakenOnlyIfItFits(t *testing.T) {
	for _, needed := range []bool{false, true} {
		p, full := fullAndBehind(t, 1<<30)
		spare, ticks := full.store.Spare(), electionTicks
		if needed {
			spare, ticks = full.store.SpareAtMost(), 2*int(roomTicks)
		}
		full.space.free.Store(1<<30 - spare + roomLeast)
		if must(t, p.run(ticks)); full.machine.state.Count > 0 || !full.member.unfit() {
			t.Errorf("needed: %v; the entry is taken, or the copy is not given up:\n%s", needed, p.status())
		}
		must(t, p.stage.end())
	}
}

// TestAFullDiskGivesUpItsCopyOnceTheGroupHasGrown, though it could not when it ran full.
func TestAFullDiskGivesUpItsCopyOnceTheGroupHasGrown(t *testing.T) {
	p, full := fullAndBehind(t, 0)
	must(t, full.host.Reach(theGroup, []uint64{1, 3}))
	if must(t, p.run(2*int(roomTicks))); full.member.unfit() {
		t.Fatal("one of two copies is given up")
	}
	must(t, full.host.Reach(theGroup, []uint64{1, 2, 3}))
	full.space.free.Store(reserveOnly)
	if must(t, p.run(2*int(intakeTicks))); !full.member.unfit() || full.machine.state.Count > 0 {
		t.Errorf("the entry is taken, or the copy is not given up:\n%s", p.status())
	}
	must(t, p.stage.end())
}
