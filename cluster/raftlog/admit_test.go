package raftlog

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// underWay returns the messages of one type that a link holds.
func (p *play) underWay(from, to uint64, kind raftpb.MessageType) (list []*raftpb.Message) {
	for _, data := range p.stage.link(from, to).messages {
		for len(data) > 0 {
			message, end := &raftpb.Message{}, 12+binary.LittleEndian.Uint32(data[8:])
			must(p.t, proto.Unmarshal(data[12:end], message))
			if data = data[end:]; message.GetType() == kind {
				list = append(list, message)
			}
		}
	}
	return list
}

// removedAndAsking returns a group whose third member has restarted with its removal in its log. Its questions are under way.
func removedAndAsking(t *testing.T) (*play, *actor) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	reach := func(a *actor) error { return a.host.Reach(theGroup, []uint64{1, 2}) }
	must(t, p.each(p.stage.ids(), reach))
	must(t, p.run(5*electionTicks))
	removed := p.stage.actors[3]
	must(t, removed.store.DB.Flush())
	must(t, removed.crash(rand.New(rand.NewPCG(1, 1)), 100))
	must(t, removed.start())
	must(t, reach(removed))
	for range viewTicks {
		must(t, removed.tick())
	}
	if isMember(removed.member.log.conf, 3) || removed.host.Left(theGroup) {
		t.Fatalf("it has a vote, or need not ask:\n%s", p.status())
	}
	return p, removed
}

// TestTheFirstReleaseTellsARemovedMember that has restarted. It answers only requests for votes, and passes them all to raft.
func TestTheFirstReleaseTellsARemovedMember(t *testing.T) {
	p, removed := removedAndAsking(t)
	leader, follower := p.stage.actors[1].member, p.stage.actors[2].member
	follower.forgetLeader() // it is free to vote
	for _, m := range []*member{leader, follower} {
		var r round
		for _, request := range p.underWay(3, m.host.Node, raftpb.MsgPreVote) {
			m.notifyNonMember(&r, 3)
			must(t, m.raft.Step(request))
		}
		r.out.send(m.host.Network)
		m.worker.runRoundFor(m)
	}
	must(t, p.stage.settle())
	if answers := p.underWay(2, 3, raftpb.MsgPreVoteResp); len(answers) != 1 || !answers[0].GetReject() {
		t.Errorf("the answers to the pre-vote are %v", answers)
	}
	if must(t, p.stage.carry(1, 3, 1<<20)); !removed.member.dismissed || !leader.leading {
		t.Errorf("it keeps its copy, or has disturbed the leader:\n%s", p.status())
	}
	must(t, p.stage.end())
}

// TestOnlyTheLeaderTellsAMemberThatAsks: a follower may not know yet that it was added again.
func TestOnlyTheLeaderTellsAMemberThatAsks(t *testing.T) {
	p, _ := removedAndAsking(t)
	for id, want := range map[uint64]int{1: 1, 2: 0} {
		must(t, p.stage.carry(3, id, 1<<20))
		if n := len(p.underWay(id, 3, msgNoMember)) + len(p.underWay(id, 3, raftpb.MsgPreVoteResp)); n != want {
			t.Errorf("node %d sends %d answers", id, n)
		}
	}
	must(t, p.stage.end())
}
