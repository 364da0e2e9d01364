package copies

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// pass runs Arrange and its answers so many times, and ages the closed copies each time. It forgets the requests for release.
func (n *node) pass(places map[uint64]Place, rounds int) {
	for range rounds {
		n.arrange(places)
		n.answer()
		for id, at := range n.copies.closed {
			n.copies.closed[id] = at.Add(-releaseTimeout / 3)
		}
	}
	n.done = slices.DeleteFunc(n.done, func(what string) bool { return strings.HasPrefix(what, "release") })
}

// closedCopy returns a node that has just closed its damaged copy of group 1.
func closedCopy(t *testing.T) *node {
	places := map[uint64]Place{1: three}
	n := newNode(t, places)
	n.served[1], n.stored[1], n.free[1] = errRotten, nil, true
	n.pass(places, 2)
	n.did("close 1")
	return n
}

// TestAGroupThatCannotBeOpenedHoldsUpNoOther. The sessions leave all past eras first: closing a group may take long.
func TestAGroupThatCannotBeOpenedHoldsUpNoOther(t *testing.T) {
	recovered, broken := Place{Members: []uint64{2}, Era: 1, Kept: 2}, errors.New("too many open files")
	n := newNode(t, nil)
	n.stored[1], n.served, n.gone = broken, map[uint64]error{2: nil, 3: nil, 5: nil}, []uint64{5}
	if err := n.copies.Arrange(map[uint64]Place{1: three, 2: recovered, 3: recovered, 4: three, 5: {}}); !errors.Is(err, broken) {
		t.Error(err)
	}
	n.did("renewed 2", "renewed 3", "close 2", "advance 2 to 1, keep: false, first: []", "close 3", "advance 3 to 1, keep: false, first: []",
		"open 4 [1 2 3]", "close 5", "drop 5")
}

// TestAClosedCopyIsDroppedOrUsedAgain, also if the members change meanwhile: the group may need its vote.
func TestAClosedCopyIsDroppedOrUsedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		members []uint64
		free    bool
		want    []string
	}{
		"it is to leave, and needed":   {[]uint64{2, 3, 4}, false, []string{"open 1 []"}},
		"it is to leave, and released": {[]uint64{2, 3, 4}, true, []string{"drop 1"}},
		"one of two, and needed":       {[]uint64{1, 2}, false, []string{"open 1 []"}},
		"one of two, and released":     {[]uint64{1, 2}, true, []string{"drop 1", "open 1 []"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := closedCopy(t)
				n.free[1] = c.free
				n.pass(map[uint64]Place{1: {Members: c.members}}, 10)
				n.did(c.want...)
				if damage := n.copies.Damage(); len(damage) > 0 {
					t.Error(damage)
				}
			})
		})
	}
}

// TestAReleaseEndsWithItsEra: the next era may have no other copy.
func TestAReleaseEndsWithItsEra(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := closedCopy(t)
		n.pass(map[uint64]Place{1: three}, 1)
		n.free[1], n.stored[1] = false, errRotten
		n.pass(map[uint64]Place{1: {Members: []uint64{1, 4, 5}, From: 1, Era: 1, Kept: 1}}, 10)
		n.did("renewed 1", "advance 1 to 1, keep: true, first: []")
	})
}

// TestANodeThatGivesUpWaitsForAGroupThatMovesAway: it may have the only copy by now.
func TestANodeThatGivesUpWaitsForAGroupThatMovesAway(t *testing.T) {
	for name, rounds := range map[string]int{"open": 4, "closed": 6} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, pass := stuckNode(t)
				n.free[1], n.free[2], n.free[3], n.stored[3] = true, true, true, nil
				pass(rounds)
				n.free[3] = false
				places := map[uint64]Place{1: three, 2: three, 3: {Members: []uint64{4}, From: 1}}
				if n.pass(places, 10); n.copies.left || !n.copies.serves(3) {
					t.Fatalf("done was %q", n.done)
				}
				n.done, n.gone = nil, []uint64{3}
				for range 2 {
					_ = n.copies.Arrange(places) // the damage keeps the copy on the disk
				}
				n.did("close 3", "drop 3", "anew: the disk cannot be written to")
			})
		})
	}
}

// TestANodeThatGivesUpDoesNotWaitForTheTargetOfAMove, which may be dead: the groups that it has given up lack a copy meanwhile.
func TestANodeThatGivesUpDoesNotWaitForTheTargetOfAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, pass := stuckNode(t)
		n.free[1], n.free[2], n.free[3] = true, true, true
		pass(4)
		if n.pass(map[uint64]Place{1: three, 2: three, 3: {Members: []uint64{2, 3, 4}}}, 10); !n.copies.left {
			t.Errorf("done was %q", n.done)
		}
	})
}

// TestTheErasOfTheStartAreNoNews: news would close the connections of early consumers.
func TestTheErasOfTheStartAreNoNews(t *testing.T) {
	places := map[uint64]Place{1: {Members: []uint64{2}, Era: 1}, 2: {Members: []uint64{2}, Era: 1}}
	n := newNode(t, places)
	places[2] = Place{Members: []uint64{2}, Era: 2}
	n.arrange(places)
	n.did("renewed 2")
}
