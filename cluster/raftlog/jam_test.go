package raftlog

import (
	"bytes"
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

// jam lets only what is urgent through on all links, or everything.
func (p *play) jam(jammed bool) {
	for _, l := range p.stage.links {
		if l.jam = nil; jammed {
			l.jam = new(false)
		}
	}
}

// runJammed is run for links on which something stays.
func (p *play) runJammed(ticks int) {
	for range ticks {
		must(p.t, p.each(p.stage.ids(), (*actor).tick))
		for range 4 {
			for _, from := range p.stage.ids() {
				for _, to := range p.stage.ids() {
					must(p.t, p.stage.carry(from, to, 1<<20))
				}
			}
		}
	}
}

// TestEntriesThatFillTheLinksCostNoLeader, and are sent once, however long they take. The next leader would only send them again.
func TestEntriesThatFillTheLinksCostNoLeader(t *testing.T) {
	p := ledByTheFirst(t)
	s, leader := p.stage, p.stage.actors[1]
	term := leader.member.term
	must(t, s.lost(3)) // the leader probes this one, and replicates to the other
	p.jam(true)
	must(t, leader.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: 1}, Data: append(make([]byte, 64<<10), "slow"...)}))
	p.runJammed(10 * electionTicks)
	for _, to := range []uint64{2, 3} {
		if times := bytes.Count(bytes.Join(s.link(1, to).messages, nil), []byte("slow")); times != 1 {
			t.Errorf("the entry is under way to %d %d times", to, times)
		}
	}
	s.link(1, 3).messages = nil // and is lost after all
	p.jam(false)
	must(t, p.run(2*heartbeatTicks))
	for id, a := range s.actors {
		if a.machine.state.Count != 1 || a.member.log.hard.Term != term {
			t.Errorf("%d has not got it in term %d:\n%s", id, term, p.status())
		}
	}
	must(t, s.end())
}

// TestALeaderIsElectedOverFullLinks: other groups keep them full.
func TestALeaderIsElectedOverFullLinks(t *testing.T) {
	p := ledByTheFirst(t)
	p.stage.link(2, 3)
	p.stage.link(3, 2)
	p.jam(true)
	p.cut([]uint64{1}, true)
	p.runJammed(3 * electionTicks)
	if !p.stage.actors[2].member.leading && !p.stage.actors[3].member.leading {
		t.Errorf("nobody leads:\n%s", p.status())
	}
	must(t, p.stage.end())
}

// TestALateAppendOfAnEarlierTermCostsNoSnapshot when its sender leads again.
func TestALateAppendOfAnEarlierTermCostsNoSnapshot(t *testing.T) {
	p := ledByTheFirst(t)
	s, leader := p.stage, p.stage.actors[1]
	term := leader.member.term
	s.link(2, 3)
	s.link(3, 2)
	p.jam(true)
	must(t, leader.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: 1}, Data: []byte("slow")}))
	for leader.member.leading { // it hears nobody
		must(t, leader.tick())
	}
	s.link(1, 2).messages = nil // with its request to take over
	leader.member.campaign()
	p.runJammed(heartbeatTicks)
	if !leader.member.leading || leader.member.term == term {
		t.Fatalf("it is not elected again:\n%s", p.status())
	}
	next := leader.member.progress()[3].Next
	p.jam(false)
	must(t, s.carry(1, 3, 1))
	must(t, s.carry(3, 1, 1<<20))
	if now := leader.member.progress()[3]; now.Next != next {
		t.Errorf("the next entry for the member was %d, and now: %v", next, &now)
	}
	must(t, p.run(2*heartbeatTicks))
	if s.actors[3].machine.state.Count != 1 {
		t.Errorf("it has not got the entry:\n%s", p.status())
	}
	must(t, s.end())
}
