package rights

import (
	"testing"
	"time"
)

// firstOfThree is a voter that has just started with a view of revision 1. What it sends is lost.
func firstOfThree() *Rights {
	one := func() int64 { return 1 }
	return New(Env{
		Node: 1, Now: func() time.Duration { return 0 }, Revision: one, Changed: one, Send: func(uint64, []byte) {},
		Nodes: func() []uint64 { return []uint64{2, 3} }, Voters: func() []uint64 { return []uint64{1, 2, 3} },
		Asks: func(uint64) bool { return false }, Look: func(_ int64, do func()) { do() },
	})
}

// TestTheGrantsOfAnEarlierLifeAreWaitedFor: the silent node may have had its right from this voter.
func TestTheGrantsOfAnEarlierLifeAreWaitedFor(t *testing.T) {
	r := firstOfThree()
	c := r.begin(2)
	r.answered(2, kindNoted, 2, nil)
	if wait, done := r.remaining(c, r.Nodes(), 0); done || wait != Lasts {
		t.Errorf("done: %v, to wait: %v", done, wait)
	}
}

// TestAnAnswerCountsForItsOwnChange, not for a later one that waits too.
func TestAnAnswerCountsForItsOwnChange(t *testing.T) {
	r := firstOfThree()
	changes := map[*change]bool{r.begin(2): true, r.begin(3): false}
	r.answered(2, kindNoted, 2, nil)
	r.answered(2, kindHas, 2, nil)
	r.answered(3, kindHas, 2, nil)
	for c, want := range changes {
		if _, done := r.remaining(c, r.Nodes(), 0); done != want {
			t.Errorf("revision %d is done: %v", c.revision, done)
		}
	}
}

// TestVotersThatHaveAChangeAreStillAskedForTheirGrants: a lost answer may have named a node of which only they know.
func TestVotersThatHaveAChangeAreStillAskedForTheirGrants(t *testing.T) {
	r := firstOfThree()
	c := r.begin(2)
	r.answered(2, kindHas, 2, nil)
	r.answered(3, kindHas, 2, nil)
	if _, done := r.remaining(c, r.Nodes(), 0); done {
		t.Error("the change is done, and no other voter has told its grants")
	}
}

// TestAChangeDuringACheckIsKept: etcd may have answered before it was made.
func TestAChangeDuringACheckIsKept(t *testing.T) {
	r := firstOfThree()
	r.CaughtUp = func(done func()) { r.note(2); done() }
	r.note(1000)
	if r.Ask(); r.vote(2, 1, 1)[0] != kindNewer || r.vote(2, 2, 1)[0] != kindYes {
		t.Errorf("the newest revision is taken to be %d", r.newest)
	}
}
