package raftlog

import (
	"errors"
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

// farBehind returns a group whose third member has missed so much, and has just come back.
func farBehind(t *testing.T, mebibytes uint64) *play {
	p := ledOnRealFiles(t, Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30})
	s, leader := p.stage, p.stage.actors[1]
	for _, a := range s.actors {
		a.machine.over() // it need not keep copies
	}
	p.cut([]uint64{3}, true)
	must(t, s.lost(3))
	for seq := range mebibytes {
		must(t, leader.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: seq + 1}, Data: make([]byte, 1<<20)}))
		must(t, p.run(1))
	}
	p.cut([]uint64{3}, false)
	return p
}

// TestCatchingUpLeavesRoomForOthers: however many answers of a member that lags wait, a round reads little for it.
func TestCatchingUpLeavesRoomForOthers(t *testing.T) {
	p := farBehind(t, 72)
	s, leader := p.stage, p.stage.actors[1]
	for len(appends(s.link(1, 3).messages)) < 20 {
		must(t, errors.Join(leader.tick(), s.carry(1, 2, 1<<20), s.carry(2, 1, 1<<20), s.carry(1, 3, 1<<20), s.carry(3, 1, 1<<20)))
	}
	must(t, s.carry(1, 3, 1<<20))
	for _, answers := range s.link(3, 1).messages {
		leader.host.Receive(3, answers)
	}
	s.link(3, 1).messages = nil
	leader.member.worker.pass(&inboxBatch{})
	if sent := len(appends(s.link(1, 3).messages)); sent == 0 || sent > 4 {
		t.Errorf("%d MiB are sent in one round", sent)
	}
	must(t, p.run(5))
	if s.actors[3].member.log.last != leader.member.log.last {
		t.Errorf("it has not caught up:\n%s", p.status())
	}
	must(t, s.end())
}

// TestNoRoundReadsAWholeWindow, not even at the member's first response, or with proposals. It still catches up without further heartbeats.
func TestNoRoundReadsAWholeWindow(t *testing.T) {
	p := farBehind(t, 16)
	s, leader := p.stage, p.stage.actors[1]
	missed, log := leader.member.log.last, leader.member.log
	for range heartbeatTicks {
		must(t, leader.tick())
	}
	for seq := uint64(100); s.actors[3].member.log.last < missed; seq++ {
		if seq > 130 {
			t.Fatalf("it does not catch up:\n%s", p.status())
		}
		must(t, s.carry(1, 3, 1<<20))
		for _, answers := range s.link(3, 1).messages {
			leader.host.Receive(3, answers)
		}
		s.link(3, 1).messages = nil
		if seq%2 == 0 {
			must(t, leader.member.Propose(oplog.Batch{From: oplog.Origin{Session: seq, Seq: 1}, Data: []byte("batch")}))
		}
		for more := true; more; {
			before := log.read
			if more = leader.pass(); log.read-before > 2*readMax {
				t.Fatalf("a round reads %d MiB", (log.read-before)>>20)
			}
		}
	}
	must(t, errors.Join(p.run(2), s.end()))
}
