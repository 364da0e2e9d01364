package raftlog

import (
	"fmt"
	"slices"
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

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
