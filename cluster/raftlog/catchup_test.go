package raftlog

import (
	"errors"
	"testing"
	"time"

	"github.com/warrenmq/warren/store/oplog"
)

// behindBy returns a group whose third member has missed so many bytes, in entries of one size, and has just come back.
func behindBy(t *testing.T, bytes, size int) *play {
	p := ledOnRealFiles(t, Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30})
	s := p.stage
	for _, a := range s.actors {
		a.machine.over() // it need not keep copies
	}
	p.cut([]uint64{3}, true)
	must(t, s.lost(3))
	for range bytes / size {
		p.write(1, size)
		must(t, p.run(1))
	}
	p.cut([]uint64{3}, false)
	return p
}

// gatherAnswers has the third member answer what it was sent. The answers wait for the leader's next round.
func (p *play) gatherAnswers() {
	s := p.stage
	must(p.t, s.carry(1, 3, 1<<20))
	for _, answers := range s.link(3, 1).messages {
		s.actors[1].host.Receive(3, answers)
	}
	s.link(3, 1).messages = nil
}

// TestCatchingUpLeavesRoomForOthers: however many answers of a member that lags wait, a round reads little for it.
func TestCatchingUpLeavesRoomForOthers(t *testing.T) {
	p := behindBy(t, 72<<20, 1<<20)
	s, leader := p.stage, p.stage.actors[1]
	for len(appends(s.link(1, 3).messages)) < 20 {
		must(t, errors.Join(leader.tick(), s.carry(1, 2, 1<<20), s.carry(2, 1, 1<<20), s.carry(1, 3, 1<<20), s.carry(3, 1, 1<<20)))
	}
	p.gatherAnswers()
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
	p := behindBy(t, 16<<20, 1<<20)
	s, leader := p.stage, p.stage.actors[1]
	missed, log := leader.member.log.last, leader.member.log
	for range heartbeatTicks {
		must(t, leader.tick())
	}
	for seq := uint64(100); s.actors[3].member.log.last < missed; seq++ {
		if seq > 130 {
			t.Fatalf("it does not catch up:\n%s", p.status())
		}
		p.gatherAnswers()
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

// TestAMemberThatTakesNothingCostsLittle: its leader does not read the same entries from the disk for every heartbeat.
func TestAMemberThatTakesNothingCostsLittle(t *testing.T) {
	const seconds, second = 4, int(time.Second / tickEvery)
	for name, size := range map[string]int{"small entries": 100 << 10, "large entries": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			p := behindBy(t, 24<<20, size)
			log, full := p.stage.actors[1].member.log, p.stage.actors[3]
			full.space.free.Store(0)
			for range seconds * second {
				p.write(1, 1)
				must(t, p.run(1))
			}
			if log.read > seconds*3*readMax {
				t.Errorf("%d MiB are read in %d s", log.read>>20, seconds)
			}
			full.space.free.Store(1 << 40)
			if must(t, p.run(second+2*heartbeatTicks)); full.member.log.last != log.last {
				t.Errorf("it has not caught up:\n%s", p.status())
			}
			must(t, p.stage.end())
		})
	}
}

// TestSlowReadsDoNotKeepTheTicksWaiting: a round ends with the entry that it was reading when a tick came. The member still catches up.
func TestSlowReadsDoNotKeepTheTicksWaiting(t *testing.T) {
	const size = 100 << 10
	p := behindBy(t, recentBytes+2*readMax, size)
	s, leader := p.stage, p.stage.actors[1]
	log, due := leader.member.log, &leader.member.worker.standIn.due
	for range heartbeatTicks {
		must(t, leader.tick())
	}
	due.Store(1) // as if each read took a tick
	for trips := 0; s.actors[3].member.log.last < log.last; trips++ {
		if trips > 100 {
			t.Fatalf("it does not catch up:\n%s", p.status())
		}
		p.gatherAnswers()
		for more := true; more; {
			before := log.read
			if more = leader.pass(); log.read-before >= 2*size {
				t.Fatalf("a round reads %d entries", (log.read-before)/size)
			}
		}
	}
	due.Store(0)
	must(t, errors.Join(p.run(2), s.end()))
}
