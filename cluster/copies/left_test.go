package copies

import "testing"

// TestACopyThatIsAddedAgainWhileItClosesIsKept: the leader has seen a newer placement than this node, and counts on what the copy has acknowledged.
func TestACopyThatIsAddedAgainWhileItClosesIsKept(t *testing.T) {
	n := newNode(t, map[uint64]Place{1: three})
	if err := n.copies.Begin(); err != nil {
		t.Fatal(err)
	}
	n.stored[1] = nil
	n.done, n.gone, n.closing = nil, []uint64{1}, func() { n.gone = nil }
	n.arrange(map[uint64]Place{1: {Members: []uint64{2, 3, 4}}})
	n.did("close 1", "open 1 []")
}

// TestTheDamagedTargetOfAMoveIsReplaced, however small the group. The source and the copies of a group at rest are not.
func TestTheDamagedTargetOfAMoveIsReplaced(t *testing.T) {
	places := map[uint64]Place{1: {Members: []uint64{1}, From: 2}, 2: {Members: []uint64{1, 2}, From: 1}, 3: {Members: []uint64{1, 2}}}
	n := newNode(t, places)
	for id := range places {
		n.served[id], n.free[id] = errRotten, true
	}
	for range 4 {
		n.arrange(places)
		n.answer()
	}
	n.did("release 1? closed: false", "close 1", "release 1? closed: true", "drop 1", "open 1 []")
}
