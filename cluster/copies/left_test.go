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
