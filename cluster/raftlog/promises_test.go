package raftlog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// staged is three members, of which the first leads. It ends with the test.
func staged(t *testing.T, o Options) *play {
	t.Helper()
	seeded(t, 1)
	p := ledByTheFirstWith(t, o)
	p.random = rand.New(rand.NewPCG(1, 1))
	t.Cleanup(func() { must(t, p.stage.end()) })
	return p
}

// restart crashes a node, which loses what it has not synced, and starts it.
func (p *play) restart(a *actor) {
	p.t.Helper()
	must(p.t, a.crash(p.random, 0))
	must(p.t, a.start())
}

// askVote asks a member for its vote in term 9, for a candidate whose log ends in logTerm.
func (p *play) askVote(a *actor, from, logTerm uint64) {
	p.t.Helper()
	a.host.Receive(from, encoded(&raftpb.Message{Type: raftpb.MsgVote.Enum(), From: &from, To: &a.id, Term: new(uint64(9)), LogTerm: &logTerm}))
	must(p.t, p.stage.settle())
}

// TestATermAndAVoteOutliveACrash, each by itself: the member refuses one candidate, and votes for another of the same term.
func TestATermAndAVoteOutliveACrash(t *testing.T) {
	p := staged(t, Options{})
	a := p.stage.actors[3]
	p.write(1, 1)
	must(t, p.run(3))
	p.askVote(a, 1, 1)
	p.askVote(a, 2, 8)
	if p.restart(a); a.member.log.hard.Vote != 2 {
		t.Errorf("the vote is lost: %+v", a.member.log.hard)
	}
	a = p.stage.actors[2]
	for _, term := range []uint64{8, 9} { // the first clears its vote
		a.host.Receive(1, encoded(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(1)), To: &a.id, Term: &term}))
		must(t, p.stage.settle())
	}
	if p.restart(a); a.member.log.hard.Term != 9 {
		t.Errorf("the term is lost: %+v", a.member.log.hard)
	}
}

// TestARepeatedRequestWaitsForTheSyncOfTheFirst, although it writes nothing itself.
func TestARepeatedRequestWaitsForTheSyncOfTheFirst(t *testing.T) {
	p := staged(t, Options{})
	a, back := p.stage.actors[3], p.stage.link(3, 1)
	a.hang.set(true)
	p.askVote(a, 1, 8)
	if p.askVote(a, 1, 8); len(back.messages) > 0 {
		t.Error("a vote is sent that is not on the disk")
	}
	if must(t, a.unhang()); len(back.messages) == 0 {
		t.Error("no vote is sent")
	}
}

// TestReplacedEntriesStayAwayAfterACrash, also those beyond the end of the new leader's log.
func TestReplacedEntriesStayAwayAfterACrash(t *testing.T) {
	p := staged(t, Options{})
	p.cut([]uint64{1}, true)
	p.write(1, 1)
	p.write(1, 1)
	must(t, p.run(3*electionTicks))
	p.cut([]uint64{1}, false)
	must(t, p.run(electionTicks))
	if p.restart(p.stage.actors[1]); p.stage.actors[1].member.log.last != p.stage.actors[2].member.log.last {
		t.Error(p.status())
	}
}

// TestOnlyACurrentLeaderReleases: one of an older term, or one that has not applied its log yet, may not know that the node is a member.
func TestOnlyACurrentLeaderReleases(t *testing.T) {
	p := staged(t, Options{})
	check := func(leader uint64, term int, want string) {
		t.Helper()
		if said, err := p.release(leader, 4, term); said != want+"\n" || err != nil {
			t.Errorf("%d says for term %d: %s%v", leader, term, said, err)
		}
	}
	for _, a := range p.stage.actors {
		a.member.searchCopy() // so that no answer waits for that
	}
	check(1, 2, "true")
	check(1, 3, "false")
	must(t, p.transfer(2))
	for range 2 {
		must(t, p.stage.carry(2, 1, 100))
		must(t, p.stage.carry(1, 2, 100))
	}
	if !p.stage.actors[2].member.leading {
		t.Fatal(p.status())
	}
	check(2, 2, "false")
	must(t, p.run(1))
	check(2, 2, "true")
}

// TestADismissalOfAnEarlierTermIsIgnored: the member may have been added again since, and would drop a copy that counts.
func TestADismissalOfAnEarlierTermIsIgnored(t *testing.T) {
	p := staged(t, Options{})
	a := p.stage.actors[3]
	p.restart(a) // so that it knows no leader
	now := a.member.log.hard.Term
	for _, term := range []uint64{now - 1, now} {
		a.host.Receive(2, encoded(&raftpb.Message{Type: msgNoMember.Enum(), From: new(uint64(2)), To: &a.id, Term: &term}))
		must(t, p.stage.settle())
		if left := a.host.Left(theGroup); left != (term == now) {
			t.Errorf("in term %d, dismissed for term %d: left is %v", now, term, left)
		}
	}
}

// TestAKeptCopyForgetsMembersThatOnlyItsLogNames: they were added after its snapshot.
func TestAKeptCopyForgetsMembersThatOnlyItsLogNames(t *testing.T) {
	p := staged(t, Options{})
	must(t, p.stage.add(4, nil).start())
	must(t, p.stage.actors[1].host.Reach(theGroup, []uint64{1, 2, 3, 4}))
	must(t, p.run(electionTicks))
	must(t, p.stage.end())
	a := p.stage.actors[2]
	s, err := store.Open("data", store.Options{FS: a.disk})
	must(t, err)
	must(t, Alone(s, theGroup, 2))
	must(t, s.Close())
	must(t, a.start())
	if must(t, p.run(2*electionTicks)); !a.machine.leading || !slices.Equal(a.member.log.conf.Voters, []uint64{2}) {
		t.Error(p.status())
	}
}

// TestACommitIsHeldAlthoughTheLogWasCutShort: a member that starts takes any of its entries for a change of members. It must not wait for
// those that are replaced, or it would announce the commit of an earlier change before that is synced.
func TestACommitIsHeldAlthoughTheLogWasCutShort(t *testing.T) {
	p := staged(t, Options{})
	a := p.stage.actors[1]
	p.cut([]uint64{1}, true)
	must(t, a.host.Reach(theGroup, []uint64{1, 2}))
	for a.member.searchCopy(); a.member.log.lastChange <= a.member.log.hard.Commit; {
		must(t, a.tick())
	}
	removal, term := a.member.log.last, a.member.term
	for range 5 {
		p.write(1, 1)
	}
	p.restart(a)
	receive := func(kind raftpb.MessageType, in uint64, message *raftpb.Message) {
		message.Type, message.From, message.To, message.Term = &kind, new(uint64(2)), &a.id, &in
		a.host.Receive(2, encoded(message))
		must(t, p.stage.settle())
	}
	receive(raftpb.MsgApp, term+1, &raftpb.Message{Index: &removal, LogTerm: &term, Entries: []*raftpb.Entry{{Index: new(removal + 1), Term: new(term + 1)}}})
	receive(raftpb.MsgTimeoutNow, term+1, &raftpb.Message{})
	receive(raftpb.MsgVoteResp, term+2, &raftpb.Message{})
	p.cut([]uint64{1}, false)
	a.hang.set(true)
	receive(raftpb.MsgAppResp, term+2, &raftpb.Message{Index: new(removal + 2)})
	if sent := len(p.stage.link(1, 2).messages); sent > 0 || a.member.log.hard.Commit != removal+2 {
		t.Errorf("%d packets are sent:\n%s", sent, p.status())
	}
}

// TestADeposedLeaderForgetsWhatWaited: the senders have gone to another leader. Nor does what it had in flight hold it up when it leads again.
func TestADeposedLeaderForgetsWhatWaited(t *testing.T) {
	p := staged(t, Options{FlightBytes: 1})
	a := p.stage.actors[1]
	p.cut([]uint64{1}, true)
	for session := range uint64(2) { // the second waits for the first
		must(t, a.propose(oplog.Batch{From: oplog.Origin{Node: 2, Session: session + 2, Seq: 1}, Data: []byte("x")}))
	}
	must(t, p.run(3*electionTicks))
	if err := a.propose(oplog.Batch{Data: []byte("x")}); !errors.Is(err, oplog.ErrNotLeading) {
		t.Errorf("without a majority: %v", err)
	}
	p.cut([]uint64{1}, false)
	must(t, errors.Join(p.run(electionTicks), p.transfer(1), p.run(electionTicks)))
	p.write(1, 1)
	if must(t, p.run(1)); a.machine.state.Count != 1 {
		t.Error(p.status())
	}
}

// TestANewLeaderReleasesNoVoterAtOnce, although that has acknowledged nothing to it: it did to the leader before.
func TestANewLeaderReleasesNoVoterAtOnce(t *testing.T) {
	p := staged(t, Options{})
	next := p.stage.actors[2].member
	must(t, errors.Join(p.stage.actors[3].crash(p.random, 100), p.transfer(2), p.run(heartbeatTicks)))
	next.searchCopy()
	for range electionTicks {
		said, err := p.release(2, 3, 0)
		if must(t, err); said == "true\n" {
			if slices.Contains(next.log.conf.Voters, 3) {
				t.Error(p.status())
			}
			return
		}
		must(t, p.run(1))
	}
	t.Errorf("it is never released:\n%s", p.status())
}

// TestAMemberThatHearsItsLeaderIsNotDismissed by one that has missed its return.
func TestAMemberThatHearsItsLeaderIsNotDismissed(t *testing.T) {
	p := staged(t, Options{})
	a := p.stage.actors[3]
	a.host.Receive(2, encoded(&raftpb.Message{Type: msgNoMember.Enum(), From: new(uint64(2)), To: &a.id, Term: new(a.member.log.hard.Term)}))
	if must(t, p.stage.settle()); a.host.Left(theGroup) {
		t.Error(p.status())
	}
}

// TestALearnerThatLagsIsNotPromoted, though it answers: commits might have to wait for it.
func TestALearnerThatLagsIsNotPromoted(t *testing.T) {
	p := staged(t, Options{})
	leader, a := p.stage.actors[1], p.stage.add(4, nil)
	must(t, errors.Join(a.start(), leader.host.Reach(theGroup, []uint64{1, 2, 3, 4})))
	for a.member.log.blank() {
		must(t, p.run(1))
	}
	must(t, errors.Join(leader.host.Reach(theGroup, nil), p.run(electionTicks)))
	a.hang.set(true)
	for range promoteLag {
		p.write(1, 1)
	}
	must(t, errors.Join(p.run(heartbeatTicks), leader.host.Reach(theGroup, []uint64{1, 2, 3, 4}), p.run(electionTicks)))
	if len(leader.member.log.conf.Voters) != 3 {
		t.Errorf("while its disk hangs:\n%s", p.status())
	}
	if must(t, errors.Join(a.unhang(), p.run(electionTicks))); len(leader.member.log.conf.Voters) != 4 {
		t.Errorf("after it has caught up:\n%s", p.status())
	}
}

// TestASoleMemberKeepsItsTerm through a crash, or later entries would have earlier terms.
func TestASoleMemberKeepsItsTerm(t *testing.T) {
	s := beginSmall(t)
	before := s.first.member.term
	if s.restart(s.first); s.first.member.term <= before {
		t.Errorf("after term %d:\n%s", before, s.status())
	}
}

// TestAMemberStaysOnceItHasTheEntryThatAddsIt, before it has applied that: it has acknowledged the entry, and must not drop it.
func TestAMemberStaysOnceItHasTheEntryThatAddsIt(t *testing.T) {
	p := staged(t, Options{})
	leader, a := p.stage.actors[1], p.stage.actors[3]
	must(t, errors.Join(leader.host.Reach(theGroup, []uint64{1, 2}), p.run(electionTicks)))
	if !a.host.Left(theGroup) {
		t.Fatal(p.status())
	}
	a.lags = true
	must(t, leader.host.Reach(theGroup, []uint64{1, 2, 3}))
	for last := a.member.log.last; a.member.log.last == last; {
		must(t, p.run(1))
	}
	if a.host.Left(theGroup) {
		t.Error(p.status())
	}
}

// TestAMachineLeadsOnlyWhenItHasEverything: a new leader may still be applying a backlog, and its state would lack confirmed entries.
func TestAMachineLeadsOnlyWhenItHasEverything(t *testing.T) {
	seeded(t, 1)
	p := ledOnRealFiles(t, Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30})
	a := p.stage.actors[2]
	a.lags = true
	for _, size := range []int{applyMax, 1} { // raft hands on no more until the first is applied
		p.write(1, size)
		must(t, p.run(heartbeatTicks))
	}
	must(t, errors.Join(p.transfer(2), p.stage.carry(1, 2, 100), p.stage.carry(2, 3, 100), p.stage.carry(3, 2, 100)))
	a.lags = false
	if must(t, p.stage.settle()); !a.member.leading || a.machine.leading {
		t.Errorf("before it has committed an entry:\n%s", p.status())
	}
	if must(t, p.run(1)); !a.machine.leading {
		t.Error(p.status())
	}
	must(t, p.stage.end())
}

// TestANewLeaderAsksAnewWhoIsReady: a member may have restarted while another led, and must not be offered the lead before it answers.
func TestANewLeaderAsksAnewWhoIsReady(t *testing.T) {
	p := staged(t, Options{})
	must(t, errors.Join(p.run(electionTicks), p.transfer(2), p.run(electionTicks)))
	p.cut([]uint64{3}, true)
	must(t, errors.Join(p.transfer(1), p.run(heartbeatTicks+1)))
	view := p.stage.actors[1].member.view.Load()
	if len(view.Peers) != 2 || slices.ContainsFunc(view.Peers, func(p Peer) bool { return p.Starting != (p.Node == 3) }) {
		t.Errorf("%+v", view)
	}
}
