package raftlog

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/keys"
)

// TestAnOldSearchReleasesNobody: a copy may rot while it follows, or as time passes.
func TestAnOldSearchReleasesNobody(t *testing.T) {
	for name, meanwhile := range map[string]func(*play){
		"another has led": func(p *play) {
			for _, id := range []uint64{2, 1} {
				must(p.t, p.transfer(id))
				must(p.t, p.run(electionTicks))
			}
			p.stage.actors[1].member.intactUntil = 0
		},
		"hours have passed": func(p *play) {
			m := p.stage.actors[1].member
			m.worker.ticks += searchedTicks
			m.heard[2], m.heard[3] = m.worker.ticks, m.worker.ticks
		},
	} {
		t.Run(name, func(t *testing.T) {
			seeded(t, 1)
			p := ledByTheFirst(t)
			first := p.writeMany(2)
			if !p.releases(false, 2*excusedTicks) {
				t.Fatal(p.status())
			}
			meanwhile(p)
			p.spoil(p.stage.actors[1], first)
			p.spoil(p.stage.actors[2], first)
			if p.releases(false, 2*excusedTicks) {
				t.Error(p.status())
			}
			must(t, p.stage.end())
		})
	}
}

// TestASurvivorRemovesMembersThatOnlyItsLogNames, in a term of its own.
func TestASurvivorRemovesMembersThatOnlyItsLogNames(t *testing.T) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	a := p.stage.actors[1]
	p.cut([]uint64{1}, true)
	must(t, a.host.Reach(theGroup, []uint64{1, 2, 3, 4}))
	must(t, p.run(2))
	old, b := a.member.log, a.member.entries.NewBatch()
	if old.lastChange <= old.hard.Commit {
		t.Fatalf("no change is pending:\n%s", p.status())
	}
	must(t, a.host.keep(old.entries, b))
	a.store.CommitAndWait(b)
	l, err := openLog(old.entries, nil)
	must(t, err)
	conf, err := l.newestConf()
	must(t, err)
	if !slices.Equal(conf.Voters, []uint64{1}) || len(conf.Learners) > 0 || l.last != old.last+3 || l.hard.Commit != l.last || l.hard.Term <= old.hard.Term {
		t.Errorf("%v, %+v, log to %d", conf, l.hard, l.last)
	}
	must(t, p.stage.end())
}

// TestAnUnreadableCopyCountsAsPresent: the node must not begin the group again.
func TestAnUnreadableCopyCountsAsPresent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newCluster(t, small).nodes[1]
		for group, key := range map[uint64][]byte{8: keys.SnapshotHead(8), 9: keys.Beginning(9)} {
			if must(t, n.store.DB.Set(key, []byte("?"), pebble.Sync)); !n.host.Has(group) {
				t.Errorf("group %d counts as absent", group)
			}
		}
	})
}

// TestNoCampaignWhileEntriesMayBeUnreadable: raft first reads those that are not applied, and ends the process if it cannot.
func TestNoCampaignWhileEntriesMayBeUnreadable(t *testing.T) {
	for name, meanwhile := range map[string]func(*member){
		"it is damaged": func(m *member) { m.damaged(entries.ErrDamaged) },
		"it is closed":  func(m *member) { m.closed = true },
	} {
		t.Run(name, func(t *testing.T) {
			p := staged(t, Options{})
			a := p.stage.actors[2]
			a.lags = true
			p.writeMany(2)
			must(t, p.stage.lost(1))
			meanwhile(a.member)
			for range 2 * lastResortTicks {
				must(t, a.tick())
			}
			if state := a.member.raft.BasicStatus().RaftState; state != raft.StateFollower {
				t.Errorf("it is in %v", state)
			}
		})
	}
}
