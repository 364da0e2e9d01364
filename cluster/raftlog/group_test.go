package raftlog

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

func TestEveryMemberAppliesTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, Options{SnapshotBytes: 1 << 40})
		leader := c.leader(0)
		c.propose(leader, 500)
		for id := range c.nodes {
			c.applied(id)
			if id != leader {
				if err := c.nodes[id].log.Propose(oplog.Batch{Data: []byte("x")}); err != oplog.ErrNotLeading {
					t.Errorf("node %d takes a batch: %v", id, err)
				}
			}
		}
	})
}

// TestALeaderThatDies is followed by one that has everything, and finds it when it comes back.
func TestALeaderThatDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, Options{SnapshotBytes: 1 << 40})
		for range 3 {
			old := c.leader(0)
			c.propose(old, 50)
			c.stop(old)
			for id, n := range c.nodes {
				if id != old {
					n.host.Lost(old)
				}
			}
			c.propose(c.leader(old), 50)
			c.start(old)
			c.applied(old)
		}
	})
}

// TestAMinorityCommitsNothing, and what it was given is gone when it hears of the others.
func TestAMinorityCommitsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, Options{SnapshotBytes: 1 << 40})
		old := c.leader(0)
		c.propose(old, 10)
		c.wire.isolate(old, true, false)
		c.must(c.nodes[old].log.Propose(oplog.Batch{Data: []byte("of a minority")}))
		next := c.leader(old)
		c.propose(next, 10)
		c.wire.isolate(old, false, false)
		c.applied(old)
	})
}

// TestClocksThatDiffer: whoever leads, log time goes on from where it was at the pace of a clock.
func TestClocksThatDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hour = 3_600_000
		c := newCluster(t, Options{SnapshotBytes: 1 << 40})
		c.nodes[1].clock.Store(1_000_000 + hour)
		c.nodes[2].clock.Store(1_000_000)
		c.nodes[3].clock.Store(1_000_000 - hour/2)
		first := c.leader(0)
		c.propose(first, 5)
		for id := range c.nodes {
			c.applied(id)
		}
		c.wire.isolate(first, true, true)
		next := c.leader(first)
		c.nodes[next].clock.Add(70)
		c.propose(next, 5)
		m := c.nodes[next].machine
		m.mu.Lock()
		defer m.mu.Unlock()
		if passed := m.times[len(m.times)-1] - m.times[0]; passed != 70 {
			t.Errorf("log time has moved by %d ms, the clocks by 70", passed)
		}
	})
}

// TestTheFirstMemberReturnsAsAFollower, though its log begins with it as the only voter. What it took would be proposed whenever it next leads.
func TestTheFirstMemberReturnsAsAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, Options{SnapshotBytes: 1 << 40})
		for id := range c.nodes {
			c.stop(id)
		}
		c.add(1, []uint64{1})
		c.add(2, nil)
		c.add(3, nil)
		c.leader(0)
		c.reach(1, 2, 3)
		c.propose(1, 5)
		synctest.Wait()
		killed := vfs.NewMem() // without the snapshot that closing takes
		_, err := vfs.Clone(c.nodes[1].fs, killed, "/", "/")
		c.must(err)
		c.stop(1)
		c.nodes[1].fs = killed
		leader := c.leader(1)
		c.propose(leader, 5)
		c.start(1)
		c.propose(leader, 5)
		c.applied(1)
		if err := c.nodes[1].log.Propose(oplog.Batch{Data: []byte("x")}); err != oplog.ErrNotLeading {
			t.Errorf("it takes a batch: %v", err)
		}
	})
}
