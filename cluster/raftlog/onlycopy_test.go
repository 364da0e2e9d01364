package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/entries"
)

// TestASearchEndsWithItsMember: while it runs, the group cannot receive a new copy.
func TestASearchEndsWithItsMember(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	m := n.notes(1).log.(*member)
	propose(t, m, 1, 1, "some-data")
	must(t, m.Close())
	m.searchCopy()
	finished := make(chan bool)
	m.worker.call(func() { finished <- m.intactUntil > 0 })
	if <-finished {
		t.Error("the copy of a closed member was read to its end")
	}
	n.stop()
}

// TestADamagedCopyIsNotSearchedAgain, however often the other voter asks for its release.
func TestADamagedCopyIsNotSearchedAgain(t *testing.T) {
	seeded(t, 1)
	s := newStage(Options{}, newHistory())
	p, both := &play{t: t, stage: s}, []uint64{1, 2}
	for _, id := range both {
		s.add(id, both)
	}
	must(t, p.each(both, (*actor).start))
	for range 20 {
		must(t, s.actors[1].tick())
	}
	must(t, p.run(3))
	leader := s.actors[1].member
	leader.wantVoters = []uint64{2}
	leader.damaged(entries.ErrDamaged)
	if free := leader.release(2, false); free || leader.searching {
		t.Errorf("released: %v, searching: %v", free, leader.searching)
	}
	must(t, s.end())
}
