package link

import "testing"

// TestANodeOutsideAGroupKnowsItsLeader, although it has no member to ask and no session that uses the group.
func TestANodeOutsideAGroupKnowsItsLeader(t *testing.T) {
	w := newWorld(t, func(e *Env) {
		if e.Node == 4 {
			e.Leader = func(uint64) uint64 { return 0 }
		}
	})
	outside := w.links[4]
	knows := func(what string, leader uint64) {
		t.Helper()
		w.eventually(what, func() bool { return outside.LeaderOf(1) == leader })
	}
	knows("the first leader", 1)
	w.log.lead(3, 0)
	knows("the next leader", 3)

	outside.Lost(3)
	knows("no leader while it cannot be reached", 0)
	outside.Found(3)
	knows("the leader, as after a start", 3)

	outside.Brokers.Receive(2, []byte{kindLeads, 1})
	w.links[2].Leads(w.groups[2], false)
	knows("the leader, once a deposed one has resigned", 3)
	w.links[3].Leads(w.groups[3], false)
	knows("no leader after the last has resigned", 0)
}

// TestALeaderThatIsToLeaveItsGroupIsFound, although the node that is to take its place does not know it.
func TestALeaderThatIsToLeaveItsGroupIsFound(t *testing.T) {
	w := newWorld(t, func(e *Env) {
		e.Members, e.Leader = func(uint64) []uint64 { return []uint64{2} }, func(uint64) uint64 { return 0 }
	})
	id := w.declare("q")
	w.eventually("the announcement", func() bool { return w.links[4].LeaderOf(1) == 1 })
	s := w.session(4, 100)
	s.publish(id, 1, 1)
	s.until("a confirm", func() bool { return len(s.confirmed) == 1 && s.refused == 0 })
}

// TestATargetWithAClosedCopyKnowsItsLeader: it has to ask it for the release of that copy, and the placement names only itself.
func TestATargetWithAClosedCopyKnowsItsLeader(t *testing.T) {
	w := newWorld(t, func(e *Env) {
		e.Members, e.Leader = func(uint64) []uint64 { return []uint64{4} }, func(uint64) uint64 { return 0 }
	})
	w.eventually("the announcement", func() bool { return w.links[4].claims.newest(1) == 1 })
	if leader := w.links[4].LeaderOf(1); leader != 1 {
		t.Errorf("node %d would be asked", leader)
	}
}
