package raftlog

import (
	"slices"
	"testing"
)

// TestShrinkingKeepsAnIntactCopy, though no member knows of its damage when it begins.
func TestShrinkingKeepsAnIntactCopy(t *testing.T) {
	for name, c := range map[string]struct{ wish, spoilt, voters []uint64 }{
		"to two damaged copies": {[]uint64{1, 2}, []uint64{1, 2}, []uint64{1, 2, 3}},
		"to one damaged copy":   {[]uint64{1}, []uint64{1, 3}, []uint64{1, 2, 3}},
		"to two intact copies":  {[]uint64{1, 2}, []uint64{3}, []uint64{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			seeded(t, 1)
			p := ledByTheFirst(t)
			first := p.writeMany(2)
			p.snapshotAll()
			for _, id := range c.spoilt {
				p.spoil(p.stage.actors[id], first)
			}
			for _, a := range p.stage.actors {
				must(t, a.host.Reach(theGroup, c.wish))
			}
			must(t, p.run(10*electionTicks))
			if !slices.Equal(p.stage.actors[1].member.log.conf.Voters, c.voters) {
				t.Errorf("want the voters %v:\n%s", c.voters, p.status())
			}
			must(t, p.stage.end())
		})
	}
}

// TestShrinkingToThreeKeepsAnIntactCopy: a copy can be damaged for months without being read.
func TestShrinkingToThreeKeepsAnIntactCopy(t *testing.T) {
	for spoilt, want := range map[int]int{2: 3, 3: 4} {
		seeded(t, 1)
		p, all := ledByTheFirst(t), []uint64{1, 2, 3, 4}
		reach := func(wish []uint64) {
			must(t, p.each(all, func(a *actor) error { return a.host.Reach(theGroup, wish) }))
			must(t, p.run(20*electionTicks))
		}
		must(t, p.stage.add(4, nil).start())
		reach(all)
		first := p.writeMany(2)
		p.snapshotAll()
		for _, id := range all[:spoilt] {
			p.spoil(p.stage.actors[id], first)
		}
		if reach(all[:3]); len(p.stage.actors[1].member.log.conf.Voters) != want {
			t.Errorf("%d damaged copies, want %d voters:\n%s", spoilt, want, p.status())
		}
		must(t, p.stage.end())
	}
}

// TestAMoveReadsTheCopyOnce: while a second read waits for its turn, a dead voter would count towards the quorum.
func TestAMoveReadsTheCopyOnce(t *testing.T) {
	seeded(t, 1)
	p, wish := ledByTheFirst(t), []uint64{1, 2, 4}
	p.writeMany(2)
	p.snapshotAll()
	leader := p.stage.actors[1].member
	leader.searching = true // and never ends
	must(t, p.stage.add(4, nil).start())
	must(t, p.each(wish, func(a *actor) error { return a.host.Reach(theGroup, wish) }))
	must(t, p.run(20*electionTicks))
	if !slices.Equal(leader.log.conf.Voters, wish) {
		t.Errorf("want the voters %v:\n%s", wish, p.status())
	}
	must(t, p.stage.end())
}
