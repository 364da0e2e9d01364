package copies

import (
	"errors"
	"strings"
	"testing"
)

// TestAStartingNodeEntersTheEraFirst: its old copy must not be open for a moment.
func TestAStartingNodeEntersTheEraFirst(t *testing.T) {
	n := newNode(t, map[uint64]Place{1: {Members: three.Members, Era: 1, Kept: 2}})
	if err := n.copies.Begin(); err != nil {
		t.Fatal(err)
	}
	n.did("advance 1 to 1, keep: false, first: []", "open 1 []")
}

// TestASurvivorThatIsToLeaveBeginsTheEra: nobody else can.
func TestASurvivorThatIsToLeaveBeginsTheEra(t *testing.T) {
	n := newNode(t, nil)
	n.arrange(map[uint64]Place{1: {Members: []uint64{2}}})
	n.unknown = []uint64{1}
	n.arrange(map[uint64]Place{1: {Members: []uint64{3}, First: []uint64{1}, From: 1, Era: 1, Kept: 1}})
	n.did("renewed 1", "advance 1 to 1, keep: true, first: [1]", "open 1 [1]")
}

// TestANodeThatMayHaveVotedBeginsNoGroup: an unreadable term is not the same as none.
func TestANodeThatMayHaveVotedBeginsNoGroup(t *testing.T) {
	n := newNode(t, nil)
	n.forgot = 1
	n.arrange(map[uint64]Place{1: {Members: []uint64{2, 3, 4}, First: three.First}})
	n.did()
}

// TestARemovedCopyThatIsWantedStays: the leader is about to add it again.
func TestARemovedCopyThatIsWantedStays(t *testing.T) {
	n := newNode(t, nil)
	n.served[1], n.gone = nil, []uint64{1}
	n.arrange(map[uint64]Place{1: three})
	n.did()
}

// TestACopyIsReplacedInALaterEra as in the first: it stays closed until it is dropped.
func TestACopyIsReplacedInALaterEra(t *testing.T) {
	n := newNode(t, nil)
	n.served[1], n.free[1], n.eras[1] = errRotten, true, 1
	for range 4 {
		n.arrange(map[uint64]Place{1: {Members: three.Members, Era: 1}})
		n.answer()
	}
	n.did("renewed 1", "release 1? closed: false", "close 1", "release 1? closed: true", "drop 1", "open 1 []")
}

// TestANodeDoesNotBeginAnewWithACopyThatWasNotReleased, even one that it cannot open.
func TestANodeDoesNotBeginAnewWithACopyThatWasNotReleased(t *testing.T) {
	for why, place := range map[error]Place{errRotten: three, errors.New("too many open files"): {Members: []uint64{2}, From: 1}} {
		n := newNode(t, nil)
		n.stuck, n.stored[1] = errors.New("it stays"), why
		for range 10 {
			_ = n.copies.Arrange(map[uint64]Place{1: place})
			n.answer()
		}
		if n.copies.left {
			t.Errorf("%v: done was %q", why, n.done)
		}
	}
}

// TestACopyInReserveIsOnlyClosed, until the layout says what becomes of it.
func TestACopyInReserveIsOnlyClosed(t *testing.T) {
	held := map[uint64]Place{1: {Members: three.Members, Era: 1, Kept: 2, Reserve: 1}}
	for _, c := range []struct {
		next Place
		want []string
	}{
		{Place{Members: three.Members, Era: 1, Kept: 2}, []string{"advance 1 to 1, keep: false, first: []", "open 1 []"}},
		{Place{Members: []uint64{2}, Era: 1, Kept: 2}, []string{"advance 1 to 1, keep: false, first: []"}},
		{Place{Members: []uint64{1}, Era: 2, Kept: 1}, []string{"renewed 1", "advance 1 to 2, keep: true, first: []", "open 1 []"}},
	} {
		n := newNode(t, nil)
		n.served[1], n.stored[1] = nil, nil
		n.pass(held, 2)
		n.did("renewed 1", "close 1")
		n.arrange(map[uint64]Place{1: c.next})
		n.did(c.want...)
	}
	for era, want := range [][]string{nil, {"open 1 []"}} { // at a start; the second has entered the era, and etcd was restored
		n := newNode(t, held)
		n.eras[1] = uint64(era)
		if err := n.copies.Begin(); err != nil {
			t.Fatal(err)
		}
		n.did(want...)
	}
}

// TestANodeGivesUpNothingWhileItsReserveIsAwaited: it could not finish, and its other groups would lack a copy for that long.
func TestANodeGivesUpNothingWhileItsReserveIsAwaited(t *testing.T) {
	n := newNode(t, nil)
	n.stuck, n.served[1], n.stored[2], n.free[1], n.free[2] = errors.New("it stays"), nil, nil, true, true
	for _, reserve := range []uint64{1, 0} {
		n.pass(map[uint64]Place{1: three, 2: {Members: three.Members, Era: 1, Kept: 2, Reserve: reserve}}, 20)
		if ends := reserve == 0; n.copies.given[1] != ends || n.copies.left != ends {
			t.Errorf("reserve %d: done was %q", reserve, n.done)
		}
	}
}

// TestANodeGivesUpNothingWhileADamagedCopyIsNeeded, whether that is open or not: it could not finish.
func TestANodeGivesUpNothingWhileADamagedCopyIsNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		place Place
		open  bool
	}{
		"it is open":                    {three, true},
		"it cannot be opened":           {three, false},
		"it is the only one, and moves": {Place{Members: []uint64{2}, From: 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, nil)
			n.stuck, n.served[1], n.free[1], n.stored[2] = errors.New("it stays"), nil, true, errRotten
			if c.open {
				n.served[2] = errRotten
			}
			if n.pass(map[uint64]Place{1: three, 2: c.place}, 20); n.copies.givesUp != nil {
				t.Fatalf("done was %q", n.done)
			}
			if said := strings.Count(n.logged.String(), "give_up_group"); said != int(c.place.From) {
				t.Errorf("the way out is named %d times: %s", said, &n.logged)
			}
			n.free[2], c.place.From = true, 0
			if n.pass(map[uint64]Place{1: three, 2: c.place}, 20); !n.copies.left {
				t.Errorf("it stays for ever: done was %q", n.done)
			}
		})
	}
}

// TestANewEraEndsTheReplacementOfACopy: the node opens the group again, and drops nothing of the new era.
func TestANewEraEndsTheReplacementOfACopy(t *testing.T) {
	n := newNode(t, nil)
	n.served[1], n.free[1] = errRotten, true
	n.pass(map[uint64]Place{1: three}, 2)
	n.did("close 1")
	n.pass(map[uint64]Place{1: {Members: []uint64{1}, Era: 1, Kept: 1}}, 4)
	n.did("renewed 1", "advance 1 to 1, keep: true, first: []", "open 1 []")
	n.served[1] = errRotten
	n.pass(map[uint64]Place{1: {Members: []uint64{1}, Era: 1, Kept: 1}}, 4)
	n.did()
}

// TestEachDamageStartsOneSearch, also in a copy that has replaced a damaged one.
func TestEachDamageStartsOneSearch(t *testing.T) {
	n := newNode(t, nil)
	n.free[1] = true
	for want := 1; want <= 2; want++ {
		n.served[1] = errRotten
		n.pass(map[uint64]Place{1: three}, 10)
		if got := strings.Count(n.logged.String(), "everything else is read too"); got != want {
			t.Errorf("%d searches for %d damaged copies", got, want)
		}
	}
}
