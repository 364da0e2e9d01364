package raftlog

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// TestTheLogsTimeNeverGoesBack, whatever the clock does, also over a restart.
func TestTheLogsTimeNeverGoesBack(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	m := n.notes(1)
	for i, now := range []int64{5000, 6000, 100, 200, 1_000_000, 3, 4} {
		n.now.Store(now)
		propose(t, m.log, 1, uint64(i+1), "x")
		m.wait(i + 1)
	}
	for i := 1; i < len(m.times); i++ {
		if m.times[i] < m.times[i-1] {
			t.Errorf("%v", m.times)
		}
	}
	if m.times[3] != m.times[2]+100 {
		t.Errorf("after the clock was set back, time stands still: %v", m.times)
	}
	if now := m.log.Now(); now != m.times[len(m.times)-1] {
		t.Errorf("it is %d after %v", now, m.times)
	}
	n.stop()
}

// TestTimeGoesOnAfterARestart from the newest entry, though the clock was set back, and lives without a word lie between.
func TestTimeGoesOnAfterARestart(t *testing.T) {
	for _, snapshots := range []bool{false, true} {
		fs, o := vfs.NewMem(), Options{}
		if snapshots {
			o.SnapshotBytes = 1
		}
		n := start(t, fs, o)
		n.now.Store(5000)
		m := n.notes(1)
		propose(t, m.log, 1, 1, "x")
		m.wait(1)
		n.stop()
		for range 3 {
			n = start(t, fs, o)
			n.now.Store(100)
			m = n.notes(1)
			m.wait(1)
			if now := m.log.Now(); now != 5000 {
				t.Errorf("snapshots %v: it is %d", snapshots, now)
			}
			n.stop()
		}
	}
}

// TestTimeFollowsTheNewestEntryThatHasOne: a new leader's first entry, which has none, may come with those before it.
func TestTimeFollowsTheNewestEntryThatHasOne(t *testing.T) {
	m := &member{time: logTime{clock: func() int64 { return 1000 }}}
	data := oplog.AppendEntry(nil, 7000, []oplog.Batch{{Data: []byte("x")}})
	m.followTime([]*raftpb.Entry{{Data: oplog.AppendEntry(nil, 6000, nil)}, {Data: data}, {}, {Type: raftpb.EntryConfChange.Enum(), Data: []byte("y")}})
	if now := m.time.now(); now != 7000 {
		t.Errorf("it is %d", now)
	}
}

// TestTimeGoesOnFromAReceivedSnapshot, also if the last heartbeat had an earlier time.
func TestTimeGoesOnFromAReceivedSnapshot(t *testing.T) {
	for _, heard := range []int64{0, 2000} {
		clock := &logTime{clock: func() int64 { return 1000 }}
		clock.hear(heard)
		clock.catchUp(7000)
		if stamped := clock.stamp(); stamped != 7000 {
			t.Errorf("after a heartbeat of %d, the next entry is of %d", heard, stamped)
		}
	}
}

// TestAMemberThatReturnsToAQuietGroup and leads it goes on with the group's time: not with its own clock, nor from the last entry, which is old.
func TestAMemberThatReturnsToAQuietGroup(t *testing.T) {
	const hour = 3600_000
	say := func(p *play, seq uint64) {
		must(p.t, p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: seq}, Data: []byte("1 x")}))
		must(p.t, p.run(1))
	}
	for name, away := range map[string]func(*play, *actor){
		"it starts with a clock that is ahead": func(p *play, a *actor) {
			must(p.t, a.crash(rand.New(rand.NewPCG(1, 1)), 100))
			a.now += hour
			must(p.t, a.start())
		},
		"it gets an entry an hour late": func(p *play, a *actor) {
			p.cut([]uint64{a.id}, true)
			say(p, 2)
			for _, each := range p.stage.actors {
				each.now += hour
			}
			p.cut([]uint64{a.id}, false)
		},
		"its clock has stood still": func(p *play, _ *actor) {
			p.stage.actors[1].now += hour
			p.stage.actors[2].now += hour
		},
	} {
		t.Run(name, func(t *testing.T) {
			seeded(t, 1)
			p := ledByTheFirst(t)
			first, third := p.stage.actors[1], p.stage.actors[3]
			say(p, 1)
			away(p, third)
			for range 2 * heartbeatTicks { // until it has all, and no longer
				must(t, p.run(1))
				if third.member.log.last == first.member.log.last && third.member.heard[1] == third.member.worker.ticks {
					break
				}
			}
			want := first.member.Now()
			must(t, p.transfer(3))
			_, err := p.carry(nil, 1<<20)
			must(t, err)
			if now := third.member.Now(); !third.member.leading || now != want {
				t.Errorf("it is %d ms later, in\n%s", now-want, p.status())
			}
			must(t, p.stage.end())
		})
	}
}

// TestOneWrongClockWhenAllMembersStart counts no more downtime than there was, whichever member has it.
func TestOneWrongClockWhenAllMembersStart(t *testing.T) {
	const down, hour = 60_000, 3600_000
	for name, c := range map[string]struct {
		ahead [3]int64
		want  int64
	}{
		"all are right":          {want: down},
		"the leader's is ahead":  {[3]int64{hour, 0, 0}, down},
		"a voter's is ahead":     {[3]int64{0, hour, 0}, down},
		"the leader's is behind": {[3]int64{-2 * down, 0, 0}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			seeded(t, 1)
			p := ledByTheFirst(t)
			first := p.stage.actors[1]
			must(t, first.propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 1}, Data: []byte("1 x")}))
			must(t, p.run(1))
			stopped := first.member.Now()
			for id, a := range p.stage.actors {
				must(t, a.crash(rand.New(rand.NewPCG(1, 1)), 100))
				a.now = stopped + down + c.ahead[id-1]
			}
			must(t, p.each([]uint64{1, 2, 3}, (*actor).start))
			first.member.worker.call(first.member.campaign)
			must(t, p.run(2))
			if passed := first.member.Now() - stopped; !first.member.leading || max(passed-c.want, c.want-passed) > skewMostMs {
				t.Errorf("%d ms have passed, want %d, in\n%s", passed, c.want, p.status())
			}
			must(t, p.stage.end())
		})
	}
}

// TestAFrozenMemberKeepsTheGroupsTime, though the last that it hears of its leader has waited for an hour.
func TestAFrozenMemberKeepsTheGroupsTime(t *testing.T) {
	for name, frozen := range map[string]uint64{"a follower": 3, "the first leader": 1} {
		t.Run(name, func(t *testing.T) {
			seeded(t, 1)
			p := ledByTheFirst(t)
			leader := p.stage.actors[2]
			must(t, p.stage.actors[1].propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 1}, Data: []byte("1 x")}))
			must(t, p.run(heartbeatTicks))
			must(t, p.transfer(2))
			_, err := p.carry(nil, 1<<20)
			must(t, err)
			must(t, leader.propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 2}, Data: []byte("1 x")}))
			for range 2 * heartbeatTicks {
				must(t, leader.tick())
			}
			for _, a := range p.stage.actors {
				a.now += 3600_000
			}
			must(t, p.stage.carry(2, frozen, 1<<20))
			if behind := leader.member.Now() - p.stage.actors[frozen].member.Now(); behind > skewMostMs {
				t.Errorf("it is %d ms behind, in\n%s", behind, p.status())
			}
			must(t, p.stage.end())
		})
	}
}

// TestALeaderThatStaysBehindIsFollowed: its heartbeats are not late, its time is.
func TestALeaderThatStaysBehindIsFollowed(t *testing.T) {
	now := int64(100_000)
	time := logTime{clock: func() int64 { return now }}
	time.hear(now)
	for range 12 {
		now += 100
		time.hear(now - 60_000)
	}
	if behind := now - time.now(); behind != 60_000 {
		t.Errorf("it is %d ms behind its clock", behind)
	}
}

// TestAVoteAfterTheElectionLeavesTheTime: the followers have it already.
func TestAVoteAfterTheElectionLeavesTheTime(t *testing.T) {
	seeded(t, 1)
	p := ledByTheFirst(t)
	for _, a := range p.stage.actors {
		must(t, a.crash(rand.New(rand.NewPCG(1, 1)), 100))
	}
	must(t, p.each([]uint64{1, 2, 3}, (*actor).start))
	first := p.stage.actors[1]
	first.member.worker.call(first.member.campaign)
	must(t, first.tick())
	for _, way := range [][2]uint64{{1, 2}, {2, 1}, {1, 2}, {1, 3}, {2, 1}} {
		must(t, p.stage.carry(way[0], way[1], 1<<20))
	}
	first.now += 5000
	want := first.member.Now()
	must(t, p.stage.carry(3, 1, 1<<20))
	if now := first.member.Now(); !first.member.leading || now != want {
		t.Errorf("it is %d ms earlier, in\n%s", want-now, p.status())
	}
	must(t, p.stage.end())
}
