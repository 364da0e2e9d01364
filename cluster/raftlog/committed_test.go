package raftlog

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// proposedChange plays a change until node 1 has proposed a step that leads to so many voters. Nothing of that step is delivered.
func proposedChange(t *testing.T, from, to []uint64, voters int) *changing {
	c := beginChange(t, memberChange{from: from, to: to}, 1)
	t.Cleanup(func() { must(t, c.stage.end()) })
	for range 100 {
		must(t, c.each(c.stage.ids(), (*actor).tick))
		conf, err := c.stage.actors[1].member.log.newestConf()
		if must(t, err); len(conf.Voters) == voters {
			return c
		}
		_, err = c.carry(nil, 1<<20)
		must(t, err)
	}
	t.Fatalf("the change is not proposed:\n%s", c.status())
	return nil
}

// TestTheLeaderDiesAfterCommittingAChange, of which it has told at most one member. Another one has the longest log.
func TestTheLeaderDiesAfterCommittingAChange(t *testing.T) {
	for _, test := range []struct {
		name          string
		from, to      []uint64
		told, longest uint64
		goesOn        bool
	}{
		{"2 to 3, nobody knows", []uint64{1, 2}, []uint64{1, 2, 3}, 0, 2, false},
		{"2 to 3, the old voter knows", []uint64{1, 2}, []uint64{1, 2, 3}, 2, 3, true},
		{"2 to 3, the new voter knows", []uint64{1, 2}, []uint64{1, 2, 3}, 3, 2, true},
		{"3 to 4, nobody knows", []uint64{1, 2, 3}, []uint64{1, 2, 3, 4}, 0, 4, true},
		{"3 to 4, an old voter knows", []uint64{1, 2, 3}, []uint64{1, 2, 3, 4}, 2, 4, true},
		{"4 to 3, nobody knows", []uint64{1, 2, 3, 4}, []uint64{1, 2, 3}, 0, 4, true},
		{"4 to 3, the removed voter knows", []uint64{1, 2, 3, 4}, []uint64{1, 2, 3}, 4, 2, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := proposedChange(t, test.from, test.to, len(test.to))
			c.commitAndTell(test.longest, test.told)
			must(t, c.stage.actors[1].crash(c.random, 0))
			if c.goesOn() != test.goesOn {
				t.Errorf("the group goes on: %v\n%s", !test.goesOn, c.status())
			}
		})
	}
}

// TestOnlyTheNewVoterMissesItsPromotion. It refuses its vote to the two others, whose logs are shorter.
func TestOnlyTheNewVoterMissesItsPromotion(t *testing.T) {
	c := proposedChange(t, []uint64{1, 2, 3}, []uint64{1, 2, 3, 4}, 4)
	c.commitAndTell(4, 2, 3)
	must(t, c.stage.actors[1].crash(c.random, 0))
	if !c.goesOn() {
		t.Errorf("the group stops:\n%s", c.status())
	}
}

// commitAndTell commits the proposed change. One member gets a later entry, and some get a heartbeat that has overtaken that entry.
func (c *changing) commitAndTell(longest uint64, told ...uint64) {
	s, others := c.stage, c.stage.ids()[1:]
	must(c.t, c.each(others, func(a *actor) error { return s.carry(1, a.id, 1<<20) }))
	c.publish(s.actors[1])
	must(c.t, s.carry(1, longest, 1<<20))
	must(c.t, c.each(others, func(a *actor) error { return s.carry(a.id, 1, 1<<20) }))
	for range heartbeatTicks {
		must(c.t, s.actors[1].tick())
	}
	for _, id := range told {
		if slices.Contains(c.to, id) { // a removed member gets no heartbeat
			s.link(1, id).jam = new(false)
		}
		must(c.t, s.carry(1, id, 1<<20))
	}
	c.closeRemoved()
}

// TestACommitIsAdoptedOnlyForTheSameEntry, and together with the sender's term.
func TestACommitIsAdoptedOnlyForTheSameEntry(t *testing.T) {
	for name, offset := range map[string]commitNotice{"the same": {}, "of another term": {logTerm: 1}, "beyond the log": {index: 1}} {
		t.Run(name, func(t *testing.T) {
			c := proposedChange(t, []uint64{1, 2, 3}, []uint64{1, 2, 3, 4}, 4)
			must(t, c.stage.carry(1, 2, 1<<20))
			a := c.stage.actors[2]
			log := a.member.log
			want := log.hard
			a.member.hearCommitted(&raftpb.Message{Index: new(log.last + offset.index), LogTerm: new(log.lastTerm + offset.logTerm), Term: new(want.Term + 1)})
			if must(t, a.tick()); log.hard != want {
				t.Fatalf("with a leader: %+v, want %+v", log.hard, want)
			}
			if offset == (commitNotice{}) {
				want.Term, want.Vote, want.Commit = want.Term+1, 0, log.last
			}
			must(t, c.stage.lost(1))
			if must(t, a.tick()); log.hard != want || len(c.stage.link(2, 0).messages) > 0 {
				t.Errorf("without a leader: %+v, want %+v and no response", log.hard, want)
			}
		})
	}
}

// TestANoticeCarriesItsSendersTerm: an entry may be committed in a later term than its own. The notice is no sign of a leader, and an
// older one does not replace it.
func TestANoticeCarriesItsSendersTerm(t *testing.T) {
	c := proposedChange(t, []uint64{1, 2, 3}, []uint64{1, 2, 3, 4}, 4)
	must(t, c.run(2*heartbeatTicks))
	s := c.stage
	sender, receiver := s.actors[2].member, s.actors[3].member
	want := commitNotice{index: sender.log.lastChange, logTerm: sender.log.lastTerm, term: sender.log.lastTerm + 1}
	must(t, c.transfer(2))
	must(t, c.run(2*heartbeatTicks))
	must(t, s.actors[3].tick())
	heard := receiver.heard[2]

	var r round
	sender.tellCommitted(&r)
	r.out.send(sender.host.Network)
	must(t, s.carry(2, 3, 1<<20))
	receiver.hearCommitted(&raftpb.Message{Index: new(want.index - 1)})
	if receiver.notice != want {
		t.Errorf("the notice is %+v, want %+v", receiver.notice, want)
	}
	if receiver.heard[2] != heard {
		t.Error("the notice postpones the election of its sender's successor")
	}
}
