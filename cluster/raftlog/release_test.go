package raftlog

import (
	"fmt"
	"testing"

	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/oplog"
)

// TestMembersThatCloseOneAfterAnother: two copies of three are damaged, and a node with a third begins to learn. Whoever was told that the
// group would go on without it may close at any moment: until it has, the other stays, and none of them is made a voter.
func TestMembersThatCloseOneAfterAnother(t *testing.T) {
	seeded(t, 1)
	s := newStage(Options{}, newHistory())
	p, all := &play{t: t, stage: s}, []uint64{1, 2, 3}
	for _, id := range all {
		s.add(id, all)
	}
	must(t, p.each(all, (*actor).start))
	for range 20 {
		must(t, s.actors[1].tick())
	}
	must(t, p.run(3))
	free := func(node uint64) (free bool) {
		t.Helper()
		leader := s.actors[1].member
		leader.host.Release(theGroup, node, leader.raft.BasicStatus().GetTerm(), false, func(said bool) { free = said })
		must(t, p.run(1))
		return free
	}
	if free(2) {
		t.Error("the leader before may have told another member that it may close")
	}
	must(t, p.run(int(excusedTicks)))
	if free(2) {
		t.Error("the leader has not read its own copy")
	}
	must(t, p.run(1))
	if !free(2) || free(3) {
		t.Error("the group would go on without either, and not without both")
	}
	for _, p := range s.actors[1].host.Status()[0].Peers {
		if !p.Leaves {
			t.Errorf("member %d has asked whether it may close, and could be made the leader", p.Node)
		}
	}
	s.add(4, nil)
	must(t, s.actors[4].start())
	for _, id := range all {
		must(t, s.actors[id].host.Reach(theGroup, []uint64{1, 2, 3, 4}))
	}
	voters := func() int { return len(s.actors[1].member.log.conf.Voters) }
	for len(s.actors[1].member.log.conf.Learners) == 0 {
		must(t, p.run(1))
	}
	if !free(4) {
		t.Error("nobody needs who only learns")
	}
	if must(t, p.run(int(excusedTicks)/2)); voters() != 3 {
		t.Error("who is about to close was made a voter")
	}
	if must(t, p.run(int(excusedTicks))); voters() != 4 || !free(3) {
		t.Errorf("nobody has closed, and there are %d voters", voters())
	}
	must(t, s.end())
}

// TestAGroupThatNeedsItsDamagedMember gets a whole leader: the third member is away, and the whole one cannot be elected as things are.
func TestAGroupThatNeedsItsDamagedMember(t *testing.T) {
	rotten := fmt.Errorf("%w: a test says so", oplog.ErrDamaged)
	for name, fault := range map[string]func(*play){
		"it has not noticed that the leader is silent": func(p *play) {
			p.stage.actors[2].member.damaged(rotten)
			p.cut([]uint64{1}, true)
		},
		"its log is the longest": func(p *play) {
			p.cut([]uint64{1, 3}, true)
			must(p.t, p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 1}, Data: []byte("1 x")}))
			must(p.t, p.run(1))
			p.stage.actors[2].member.damaged(rotten)
			p.cut([]uint64{1}, true)
			must(p.t, p.stage.lost(1))
		},
		"it leads, and the whole one wants to leave": func(p *play) {
			must(p.t, p.transfer(2))
			must(p.t, p.run(2))
			p.cut([]uint64{1}, true)
			must(p.t, p.run(2*electionTicks))
			p.stage.actors[2].member.leaves[3] = 1 << 30
			p.stage.actors[2].member.damaged(rotten)
		},
	} {
		t.Run(name, func(t *testing.T) {
			seeded(t, 1)
			p := ledByTheFirst(t)
			fault(p)
			if must(t, p.run(2*lastResortTicks)); !p.stage.actors[3].member.leading {
				t.Error(p.status())
			}
			must(t, p.stage.end())
		})
	}
}

// TestAnEntryRotsThatAMemberLacks: the leader does not end its process, and the member gets everything, from another one or as a snapshot.
func TestAnEntryRotsThatAMemberLacks(t *testing.T) {
	for name, c := range map[string]struct {
		behind uint64 // how far behind the member's last entry the rotten one is
		two    bool   // the third member is gone
		old    bool   // there is a snapshot from before the entry
	}{
		"the last that it has": {}, "one that it lacks": {behind: 2}, "two members, the last that it has": {two: true},
		"two members": {behind: 2, two: true}, "two members, an old snapshot": {behind: 2, two: true, old: true},
	} {
		t.Run(name, func(t *testing.T) {
			seeded(t, 1)
			p := ledOnRealFiles(t, Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30})
			leader, late := p.stage.actors[1], p.stage.actors[3]
			for seq := range uint64(6) {
				if seq == 1 {
					if c.old {
						p.snapshotAll()
					}
					p.cut([]uint64{3}, true)
				}
				must(t, leader.propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: seq + 1}, Data: fmt.Appendf(nil, "%0*d", recentBytes/2, seq)}))
				must(t, p.run(1))
			}
			must(t, leader.store.DB.Delete(keys.Generation{Group: theGroup}.Entry(nil, late.member.log.last+c.behind), nil))
			p.cut([]uint64{3}, false)
			p.cut([]uint64{2}, c.two)
			must(t, p.run(4*electionTicks))
			if leader.member.Damage() == nil || leader.member.leading || late.member.log.last < leader.member.log.last {
				t.Errorf("damage: %v\n%s", leader.member.Damage(), p.status())
			}
			must(t, p.stage.end())
		})
	}
}

// TestADamagedLeaderPrefersAnIntactMember, also before the other one has asked for its release.
func TestADamagedLeaderPrefersAnIntactMember(t *testing.T) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	term := p.stage.actors[1].member.term
	for _, id := range []uint64{2, 1} {
		p.stage.actors[id].member.damaged(oplog.ErrDamaged)
		must(t, p.run(electionTicks))
	}
	if intact := p.stage.actors[3].member; !intact.leading || intact.term != term+1 {
		t.Errorf("after term %d:\n%s", term, p.status())
	}
	must(t, p.stage.end())
}
