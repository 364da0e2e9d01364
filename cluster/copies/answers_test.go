package copies

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/store/oplog"
)

// TestAClosedCopyWaitsForALateAnswer: the leader takes it for closed, so it must acknowledge nothing meanwhile.
func TestAClosedCopyWaitsForALateAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		places := map[uint64]Place{1: three}
		n := newNode(t, places)
		n.served[1], n.free[1] = errRotten, true
		n.arrange(places)
		n.answer()
		for range 3 {
			n.arrange(places)
			time.Sleep(releaseTimeout / 2)
		}
		n.did("release 1? closed: false", "close 1", "release 1? closed: true")
		n.answer()
		n.arrange(places)
		n.did("drop 1", "open 1 []")
	})
}

// TestLeaveToCloseIsNoLeaveToDrop: the group may still rely on the data.
func TestLeaveToCloseIsNoLeaveToDrop(t *testing.T) {
	n := newNode(t, map[uint64]Place{1: three})
	n.free[1] = true
	n.copies.released(1, false)
	if n.answer(); n.copies.released(1, true) == yes {
		t.Error("the answer to another question counts")
	}
}

// slowSearch is a node whose search ends when the test calls end.
type slowSearch struct {
	*node
	end func()
}

// Search implements Member.
func (s *slowSearch) Search(_ []uint64, done func()) { s.end = done }

// TestNothingIsGivenUpBeforeAllIsRead: a copy that seems intact may not be.
func TestNothingIsGivenUpBeforeAllIsRead(t *testing.T) {
	n, pass := stuckNode(t)
	search := &slowSearch{node: n}
	n.copies.Member = search
	pass(2)
	n.did("spare")
	search.end()
	pass(1)
	n.did("release 1? closed: false")
}

// TestAFullDiskIsNotSearched: a copy that is given up for room is no sign of damage in the others, even if it has to be used again.
func TestAFullDiskIsNotSearched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		places := map[uint64]Place{1: three}
		n := newNode(t, places)
		search := &slowSearch{node: n}
		n.copies.Member = search
		n.served[1], n.free[1] = oplog.ErrOutdated, true
		n.arrange(places)
		n.answer()
		n.arrange(places)
		time.Sleep(releaseTimeout)
		n.arrange(places)
		n.did("release 1? closed: false", "close 1", "open 1 [1 2 3]")
		if search.end != nil {
			t.Fatal("all copies are read")
		}
		n.served[1] = errRotten
		if n.arrange(places); search.end == nil {
			t.Error("damage in the same copy starts no search")
		}
	})
}
