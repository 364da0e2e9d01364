package raftlog

import (
	"bytes"
	"errors"
	"slices"
	"testing"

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
	ids := []uint64{1, 2, 3}
	p := &play{t: t, stage: newStage(Options{}, newHistory())}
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
