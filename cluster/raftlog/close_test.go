package raftlog

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// TestAClosedMemberWritesNoMore: a member is closed for a new era while a state comes in, which its machine is slow to restore. What it then
// removes as outdated lies where the new era has its entries.
func TestAClosedMemberWritesNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, small).long()
		leader := c.leader(0)
		away := leader%nodes + 1
		c.stop(away)
		time.Sleep(2 * time.Second) // until the leader keeps little for it
		for from := uint64(0); from < 4; from, _ = c.reaches(leader) {
			c.propose(leader, 100)
		}
		c.start(away)
		n := c.nodes[away]
		slow := func() { time.Sleep(5 * time.Second) }
		c.must(n.log.Do(slow))
		time.Sleep(time.Second) // the state is here, and waits for the applier
		machine := n.machine
		c.must(n.log.Do(func() {
			slow() // it is placed meanwhile, and restored behind the last snapshot
			machine.changed = slow
		}))
		n.begins = []uint64{away}
		c.advance(away, 1, false, away)
		c.proposed = 0
		c.propose(away, 2)
		time.Sleep(time.Minute)
		c.stop(away)
		c.start(away)
		c.readable(away)
	})
}

// TestAClosedMemberTellsWhetherItHadLeft at the end: it may be added again while it is being closed, and must not be dropped then.
func TestAClosedMemberTellsWhetherItHadLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, small).long()
		c.reach(1)
		for _, id := range []uint64{2, 3} {
			c.wait("it to know that it has left", func() bool { return c.nodes[id].host.Left(1) })
		}
		c.reach(1, 2)
		for id, left := range map[uint64]bool{2: false, 3: true} {
			n := c.nodes[id]
			if c.must(n.log.Close()); n.host.Left(1) != left {
				t.Errorf("node %d has left: %v", id, !left)
			}
		}
	})
}

// TestClosingHidesNoDamage: whoever fails to read a message, and is told of no damage, concludes that no member has it.
func TestClosingHidesNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, small).long()
		c.leader(0)
		for id, known := range map[uint64]bool{1: true, 2: false} {
			m, err := c.nodes[id].host.member(theGroup)
			if c.must(err); known {
				m.damaged(entries.ErrDamaged)
			}
			c.must(m.Do(func() {
				if time.Sleep(time.Second); !known { // Close waits for this
					m.damaged(entries.ErrDamaged)
				}
			}))
			c.must(m.Close())
			if err := m.Propose(oplog.Batch{}); !m.unfit() || !errors.Is(err, oplog.ErrClosed) {
				t.Errorf("known before: %v, damage: %v, a proposal: %v", known, m.Damage(), err)
			}
		}
	})
}

// TestAClosedMemberIgnoresWhatWaitedForIt: a batch that was proposed, or a snapshot that has arrived, must not reach keys that may belong
// to a new copy by then.
func TestAClosedMemberIgnoresWhatWaitedForIt(t *testing.T) {
	p, follower, _ := behindASnapshot(t)
	leader := p.stage.actors[1]
	last := leader.member.log.last
	follower.lags, leader.held = true, true
	must(t, p.stage.carryStream(1, 3, 1<<30))
	p.write(1, 1)
	for _, a := range []*actor{leader, follower} {
		a.member.closed, a.lags, a.held = true, false, false
		close(a.member.gone)
	}
	must(t, p.stage.settle())
	if generation := follower.member.entries.Generation(); generation != 0 || leader.member.log.last != last {
		t.Errorf("the follower has generation %d; the leader's log has grown from %d to %d", generation, last, leader.member.log.last)
	}
}
