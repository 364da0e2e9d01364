package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// TestAnotherLeadsSoon, whatever raft's timeouts happen to be, and whichever follower has the longer log.
func TestAnotherLeadsSoon(t *testing.T) {
	const most = 15 // ticks
	for name, fault := range map[string]func(*play){
		"cut off":      func(p *play) { p.cut([]uint64{1}, true) },
		"hears nobody": func(p *play) { p.cut([]uint64{2, 1}, true); p.cut([]uint64{3, 1}, true) },
		"the first in turn is behind": func(p *play) {
			p.cut([]uint64{1, 2}, true)
			must(p.t, p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 1}, Data: []byte("1 x")}))
			must(p.t, p.run(1))
			p.cut([]uint64{1}, true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range 20 {
				seeded(t, uint64(seed))
				p := ledByTheFirst(t)
				must(t, p.run(seed%electionTicks))
				fault(p)
				must(t, p.run(most))
				if !p.stage.actors[2].member.leading && !p.stage.actors[3].member.leading {
					t.Errorf("seed %d, after %d ticks:\n%s", seed, most, p.status())
				}
				must(t, p.stage.end())
			}
		})
	}
}

// TestAnElectionThatFailsIsRepeatedSoon, and not left to raft's timeout.
func TestAnElectionThatFailsIsRepeatedSoon(t *testing.T) {
	const most = 4 // ticks
	for name, fault := range map[string]func(*play) (gone uint64){
		"the leader's last words come late": func(p *play) uint64 {
			for range heartbeatTicks {
				must(p.t, p.stage.actors[1].tick())
			}
			must(p.t, errors.Join(p.stage.lost(1), p.stage.carry(1, 2, 10), p.stage.carry(1, 3, 10)))
			p.cut([]uint64{1}, true)
			return 1
		},
		"the candidate dies": func(p *play) uint64 {
			must(p.t, errors.Join(p.transfer(2), p.stage.carry(1, 2, 10), p.stage.carry(2, 1, 10), p.stage.carry(2, 3, 10)))
			p.cut([]uint64{2}, true)
			must(p.t, p.stage.lost(2))
			return 2
		},
		"the vote is split": func(p *play) uint64 {
			p.cut([]uint64{1}, true)
			must(p.t, errors.Join(p.stage.lost(1), p.stage.actors[2].tick(), p.stage.actors[3].tick()))
			must(p.t, errors.Join(p.stage.carry(2, 3, 1), p.stage.carry(3, 2, 1), p.stage.carry(3, 2, 1), p.stage.carry(2, 3, 1)))
			for _, id := range []uint64{2, 3} {
				if state := p.stage.actors[id].member.raft.BasicStatus().RaftState; state != raft.StateCandidate {
					p.t.Fatalf("%d is in %v", id, state)
				}
			}
			return 1
		},
		"the candidate dies when only the leader has heard it": func(p *play) uint64 {
			must(p.t, errors.Join(p.transfer(2), p.stage.carry(1, 2, 10), p.stage.carry(2, 1, 10)))
			p.cut([]uint64{2}, true)
			must(p.t, p.stage.lost(2))
			return 2
		},
		"a candidate that cannot win deposes the leader": func(p *play) uint64 {
			p.cut([]uint64{1, 3}, true)
			must(p.t, p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 1}, Data: []byte("1 x")}))
			must(p.t, p.run(1))
			p.cut([]uint64{1, 3}, false)
			late := p.stage.actors[3].member
			must(p.t, late.raft.Step(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: new(uint64(1)), To: new(uint64(3))}))
			late.worker.runRoundFor(late)
			must(p.t, p.stage.settle())
			p.stage.link(3, 1).messages, p.stage.link(3, 2).messages = nil, nil // the leader learns of the term by the answer to a heartbeat
			must(p.t, p.run(heartbeatTicks))
			return 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range 10 {
				seeded(t, uint64(seed))
				p := ledByTheFirst(t)
				gone := fault(p)
				for range most {
					for _, id := range p.stage.ids() { // in turns: on a stage, timers have no lengths
						must(t, p.stage.actors[id].tick())
						_, err := p.carry(nil, 1<<20)
						must(t, err)
					}
				}
				if !slices.ContainsFunc(p.stage.ids(), func(id uint64) bool { return id != gone && p.stage.actors[id].member.leading }) {
					t.Errorf("seed %d, after %d ticks:\n%s", seed, most, p.status())
				}
				must(t, p.stage.end())
			}
		})
	}
}

// TestAHandoverEndsWhenItsTargetIsLost: nothing is proposed for as long as it lasts, and what waits does not count as in flight.
func TestAHandoverEndsWhenItsTargetIsLost(t *testing.T) {
	p := ledByTheFirstWith(t, Options{FlightBytes: 1})
	p.cut([]uint64{2}, true)
	must(t, errors.Join(p.transfer(2), p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 1}, Data: []byte("1 x")})))
	before := p.stage.actors[1].member.log.last
	must(t, p.stage.lost(2))
	if p.stage.actors[1].member.log.last == before {
		t.Errorf("the batch still waits:\n%s", p.status())
	}
	must(t, p.stage.end())
}

// TestALeaderThatIsRemovedHandsOver: raft lets it lead on, and takes nothing that it proposes.
func TestALeaderThatIsRemovedHandsOver(t *testing.T) {
	p := ledByTheFirst(t)
	removed := p.stage.actors[1].member
	must(t, removed.raft.ProposeConfChange(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(1))}))
	must(t, p.run(2*heartbeatTicks))
	if !p.stage.actors[2].member.leading && !p.stage.actors[3].member.leading || removed.leading {
		t.Error(p.status())
	}
	must(t, p.stage.end())
}

// TestALeaderKnowsWhoIsStarting, and so to whom it should not hand over.
func TestALeaderKnowsWhoIsStarting(t *testing.T) {
	p := ledByTheFirst(t)
	want := func(when string, starting bool) {
		t.Helper()
		must(t, p.run(2*heartbeatTicks))
		for _, peer := range p.stage.actors[1].host.Status()[0].Peers {
			if peer.Starting != (starting && peer.Node == 3) {
				t.Errorf("%s: %+v", when, peer)
			}
		}
	}
	want("all have started", false)
	for seq := range uint64(2 * promoteLag) {
		must(t, p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: seq + 1}, Data: fmt.Appendf(nil, "%d x", seq+1)}))
	}
	must(t, p.run(2))
	a, serving := p.stage.actors[3], false
	must(t, errors.Join(a.crash(rand.New(rand.NewPCG(1, 1)), 100), p.stage.lost(3)))
	want("it is down", true)
	p.stage.options.Serving = func() bool { return serving }
	must(t, a.start())
	want("its node does not serve", true)
	serving = true
	applied := a.member.applier.progress.applied.Swap(0)
	want("it applies its log", true)
	a.member.applier.progress.applied.Store(applied)
	want("it has started", false)
	must(t, p.stage.end())
}

// TestAShortAbsenceNeedsNoSnapshot, though the leader takes one meanwhile.
func TestAShortAbsenceNeedsNoSnapshot(t *testing.T) {
	const absence, size = 10, 100 // batches, and the bytes of each: a third of what lies between two snapshots
	snapshots := 0
	for before := 20; before < 70; before += absence / 2 {
		seeded(t, 1)
		p := ledByTheFirstWith(t, Options{SnapshotBytes: 4 * absence * size})
		leader, snapshot := p.stage.actors[1], uint64(0)
		for seq := 1; seq < before+absence; seq++ {
			if seq == before {
				p.cut([]uint64{3}, true)
				must(t, p.run(2*electionTicks))
				snapshot = leader.member.applier.progress.snapshot.Load()
			}
			must(t, leader.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: uint64(seq)}, Data: fmt.Appendf(nil, "%0*d", size, seq)}))
			must(t, p.run(1))
		}
		if leader.member.applier.progress.snapshot.Load() > snapshot {
			snapshots++
		}
		p.cut([]uint64{3}, false)
		must(t, p.run(2*heartbeatTicks))
		if back := p.stage.actors[3].member; back.log.last != leader.member.log.last || back.entries.Generation() != 0 {
			t.Errorf("behind %d batches:\n%s", before, p.status())
		}
		must(t, p.stage.end())
	}
	if snapshots == 0 {
		t.Error("no snapshot was taken during an absence")
	}
}

// TestAMemberThatThawsIsProbedOnce, however many heartbeats it answers: reading its entries for each would stall all groups of the leader.
func TestAMemberThatThawsIsProbedOnce(t *testing.T) {
	p := ledByTheFirst(t)
	p.cut([]uint64{3}, true)
	must(t, errors.Join(p.stage.lost(3), p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 1}, Data: []byte("1 missed")}), p.run(1)))
	p.cut([]uint64{3}, false)
	for range 40 {
		must(t, errors.Join(p.stage.actors[1].tick(), p.stage.carry(1, 2, 100), p.stage.carry(2, 1, 100)))
	}
	must(t, errors.Join(p.stage.carry(1, 3, 100), p.stage.carry(3, 1, 100)))
	if times := bytes.Count(bytes.Join(p.stage.link(1, 3).messages, nil), []byte("missed")); times != 1 {
		t.Errorf("the entry is sent %d times", times)
	}
	must(t, p.stage.end())
}

// ledByTheFirst is a group of three members.
func ledByTheFirst(t *testing.T) *play {
	t.Helper()
	return ledByTheFirstWith(t, Options{})
}

func ledByTheFirstWith(t *testing.T, o Options) *play {
	t.Helper()
	return ledByTheFirstOn(t, newStage(o, newHistory()))
}

// ledOnRealFiles is for tests that write megabytes and crash no node: a file in memory grows byte by byte, and is copied whole at each sync.
func ledOnRealFiles(t *testing.T, o Options) *play {
	t.Helper()
	s := newStage(o, newHistory())
	s.dir = t.TempDir()
	return ledByTheFirstOn(t, s)
}

func ledByTheFirstOn(t *testing.T, s *stage) *play {
	t.Helper()
	ids := []uint64{1, 2, 3}
	p := &play{t: t, stage: s}
	for _, id := range ids {
		p.stage.add(id, ids)
	}
	must(t, p.each(ids, (*actor).start))
	for range 2 * electionTicks {
		must(t, p.stage.actors[1].tick())
	}
	must(t, p.run(2))
	return p
}

// TestACampaignRightBehindASnapshot: a worker that was held up hears of a snapshot, and campaigns, before raft hears that its entries are applied.
// Raft reads these entries then.
func TestACampaignRightBehindASnapshot(t *testing.T) {
	p := ledByTheFirstWith(t, Options{SnapshotBytes: 1000})
	a := p.stage.actors[2]
	a.lags = true
	must(t, p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: 1}, Data: make([]byte, 2000)}))
	must(t, p.run(3))
	a.member.applier.pass(&a.tasks)
	written := make(chan struct{})
	a.store.AfterCommits(func() { close(written) })
	<-written
	a.member.worker.call(a.member.campaign)
	a.lags = false
	must(t, p.stage.settle())
	if from := a.member.applier.progress.snapshot.Load(); from != a.member.log.last {
		t.Errorf("the snapshot is of entry %d, and the log ends with %d", from, a.member.log.last)
	}
	must(t, p.stage.end())
}

// TestOnlyTheNewestLeadershipOpensTheLog: a lagging machine hears of two. What it proposes for the first must not enter the second.
func TestOnlyTheNewestLeadershipOpensTheLog(t *testing.T) {
	p := ledByTheFirst(t)
	a := p.stage.actors[1]
	first := a.member.term
	a.lags = true
	must(t, errors.Join(p.transfer(2), p.run(2), p.transfer(1), p.run(2)))
	a.member.lead(first)
	if err := a.member.Propose(oplog.Batch{Data: []byte("x")}); !a.member.leading || !errors.Is(err, oplog.ErrNotLeading) {
		t.Errorf("a proposal: %v\n%s", err, p.status())
	}
	a.lags = false
	must(t, p.stage.end())
}
