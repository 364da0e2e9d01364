package copies

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/store/oplog"
)

var errRotten = fmt.Errorf("%w: a record is rotten", oplog.ErrDamaged)

// node is a node with its broker and its disk. It notes what is done, and refuses what the real ones do.
type node struct {
	t       *testing.T
	copies  *Copies
	logged  bytes.Buffer
	served  map[uint64]error
	stored  map[uint64]error // what opening a copy says
	eras    map[uint64]uint64
	gone    []uint64 // groups whose logs say that this node is no member
	free    map[uint64]bool
	stuck   error
	spared  bool
	beside  uint64           // the group that cannot be opened even when it is empty: the damage lies beside it
	hidden  map[uint64]error // damage of served copies that only a search finds
	forgot  uint64           // the group whose term cannot be read
	unknown []uint64         // groups that were never opened
	closing func()           // happens while a group is being closed
	done    []string
	answers []func()
}

func newNode(t *testing.T, places map[uint64]Place) *node {
	n := &node{t: t, served: map[uint64]error{}, stored: map[uint64]error{}, eras: map[uint64]uint64{}, free: map[uint64]bool{}}
	n.copies = New(1, n, places)
	n.copies.Groups, n.copies.Logger = n, zerolog.New(&n.logged)
	return n
}

func (n *node) note(format string, of ...any) { n.done = append(n.done, fmt.Sprintf(format, of...)) }

// did demands that this was done since the last time, and nothing else.
func (n *node) did(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.done, want) {
		n.t.Errorf("done was %q, not %q", n.done, want)
	}
	n.done = nil
}

func (n *node) arrange(places map[uint64]Place) {
	n.t.Helper()
	if err := n.copies.Arrange(places); err != nil {
		n.t.Error(err)
	}
}

// Open implements Groups.
func (n *node) Open(id uint64, members []uint64) error {
	if _, is := n.served[id]; is {
		n.t.Errorf("group %d is open already", id)
	}
	if err := n.stored[id]; err != nil {
		return err
	}
	n.note("open %d %v", id, members)
	n.served[id] = nil
	return nil
}

// Close implements Groups.
func (n *node) Close(id uint64) error {
	if _, is := n.served[id]; !is {
		n.t.Errorf("group %d is not open", id)
	}
	if n.closing != nil {
		n.closing()
	}
	delete(n.served, id)
	n.note("close %d", id)
	return nil
}

// Served implements Groups.
func (n *node) Served() map[uint64]error { return maps.Clone(n.served) }

// Renewed implements Groups.
func (n *node) Renewed(id uint64) { n.note("renewed %d", id) }

// Release implements Groups.
func (n *node) Release(id, _ uint64, closed bool, done func(free bool)) {
	n.answers = append(n.answers, func() { done(n.free[id]) })
	n.note("release %d? closed: %v", id, closed)
}

// answer lets the leaders answer.
func (n *node) answer() {
	answers := n.answers
	n.answers = nil
	for _, answer := range answers {
		answer()
	}
}

// Has implements Member.
func (n *node) Has(id uint64) bool {
	_, has := n.stored[id]
	return has && n.eras[id] == 0
}

// Left implements Member.
func (n *node) Left(id uint64) bool { return slices.Contains(n.gone, id) }

// Era implements Member.
func (n *node) Era(id uint64) uint64 { return n.eras[id] }

// StoredEra implements Member.
func (n *node) StoredEra(id uint64) uint64 { return n.eras[id] }

// Advance implements Member.
func (n *node) Advance(id, era uint64, keep bool, first []uint64) (bool, error) {
	if _, is := n.served[id]; is {
		return false, fmt.Errorf("group %d is open", id)
	}
	if n.eras[id] >= era {
		return false, nil
	}
	n.eras[id] = era
	n.note("advance %d to %d, keep: %v, first: %v", id, era, keep, first)
	return true, nil
}

// Drop implements Member.
func (n *node) Drop(id uint64) error {
	if _, is := n.served[id]; is {
		n.t.Errorf("group %d is dropped while it is open", id)
	}
	n.note("drop %d", id)
	if n.stuck != nil {
		return fmt.Errorf("%w: it stays", oplog.ErrDamaged)
	}
	if id != n.beside {
		delete(n.stored, id)
	}
	return nil
}

// Term implements Member.
func (n *node) Term(id uint64) (uint64, error) {
	if id == n.forgot {
		return 0, errRotten
	}
	if slices.Contains(n.unknown, id) {
		return 0, nil
	}
	return 3, nil
}

// Search implements Member.
func (n *node) Search(_ []uint64, done func()) {
	maps.Copy(n.served, n.hidden)
	n.hidden = nil
	done()
}

// Stuck implements Member.
func (n *node) Stuck() error { return n.stuck }

// Anew implements Member.
func (n *node) Anew(why error) { n.note("anew: %v", why) }

// Look implements Member.
func (*node) Look() {}

// Spare implements Member.
func (n *node) Spare() {
	if !n.spared {
		n.note("spare")
	}
	n.spared = true
}

var three = Place{Members: []uint64{1, 2, 3}, First: []uint64{1, 2, 3}}

// TestCopiesComeAndGo: those that the node is to hold are opened, those that it has left are dropped, once their logs say so.
func TestCopiesComeAndGo(t *testing.T) {
	joins, elsewhere := Place{Members: []uint64{1, 2, 4}, First: []uint64{2, 3, 4}}, Place{Members: []uint64{2, 3, 4}}
	n := newNode(t, map[uint64]Place{1: three, 2: joins, 3: elsewhere})
	if err := n.copies.Begin(); err != nil {
		t.Fatal(err)
	}
	n.did("open 1 [1 2 3]", "open 2 []")
	places := map[uint64]Place{1: elsewhere, 2: joins, 3: joins}
	n.arrange(places)
	n.did("open 3 []")
	n.gone = []uint64{1}
	n.arrange(places)
	n.did("close 1", "drop 1")
	n.copies.Learn(map[uint64]Place{1: joins, 7: {Size: 5}})
	if l := n.copies.Layout(); l.Holds(1, 1) || fmt.Sprint(l.OfSize(5, 3), l.OfSize(3, 3)) != "[7] [1 2 3]" {
		t.Errorf("%+v", l)
	}
}

// TestACopyThatIsLeavingOutlivesARestart, unless it is damaged or of an era that is over.
func TestACopyThatIsLeavingOutlivesARestart(t *testing.T) {
	elsewhere := Place{Members: []uint64{2}, First: []uint64{1}}
	places := map[uint64]Place{1: elsewhere, 2: elsewhere, 3: elsewhere, 4: {Members: []uint64{2}, Era: 1, Kept: 2}}
	n := newNode(t, places)
	n.stored = map[uint64]error{1: nil, 3: errRotten, 4: nil}
	if err := n.copies.Begin(); err != nil || len(n.copies.Damage()) > 0 {
		t.Fatal(err, n.copies.Damage())
	}
	n.did("open 1 []", "advance 4 to 1, keep: false, first: []")
	n.gone = []uint64{1}
	n.arrange(places)
	n.did("close 1", "drop 1")
}

// TestAGroupIsBegunByItsFirstNodesThoughItIsToLeave, at a start or later; not if the node has had it, or it has arrived without.
func TestAGroupIsBegunByItsFirstNodesThoughItIsToLeave(t *testing.T) {
	leaving, moved := Place{Members: []uint64{2}, First: []uint64{1}, From: 1}, Place{Members: []uint64{3, 4, 5}, First: []uint64{1, 2, 3}}
	places := map[uint64]Place{1: leaving, 2: leaving, 3: {Members: []uint64{2}, First: []uint64{1}}, 4: moved, 7: moved}
	n := newNode(t, places)
	n.unknown = []uint64{1, 3, 4, 5, 6}
	if err := n.copies.Begin(); err != nil {
		t.Fatal(err)
	}
	n.did("open 1 [1]", "open 4 [1 2 3]")
	places[5], places[6] = leaving, moved
	n.arrange(places)
	n.did("open 5 [1]", "open 6 [1 2 3]")
}

// TestADamagedCopyIsReplaced without anybody counting on it: it is closed when the group would go on without it, and dropped when nobody counts on
// what it has had.
func TestADamagedCopyIsReplaced(t *testing.T) {
	places := map[uint64]Place{1: three, 2: three}
	n := newNode(t, places)
	n.stored[2] = errRotten
	if err := n.copies.Begin(); err != nil {
		t.Fatal(err)
	}
	n.served[1] = errRotten // met while it is served
	n.done = nil
	if n.copies.Refuses(1) != nil || n.copies.Refuses(2) == nil || len(n.copies.Damage()) != 2 {
		t.Errorf("damaged: %v", n.copies.Damage())
	}
	n.arrange(places)
	n.did("release 1? closed: false", "release 2? closed: true")
	n.arrange(places) // nobody has answered
	n.answer()        // not yet
	n.did()
	n.free[1], n.free[2] = true, true
	n.arrange(places)
	n.answer()
	n.did("release 1? closed: false", "release 2? closed: true")
	n.arrange(places)
	n.did("close 1", "drop 2", "open 2 []")
	n.arrange(places)
	n.answer()
	n.did("release 1? closed: true")
	n.arrange(places)
	n.did("drop 1", "open 1 []")
	if len(n.copies.Damage()) != 0 {
		t.Errorf("damaged: %v", n.copies.Damage())
	}
}

// TestACopyThatIsMissed: the group would go on without a damaged copy, which is closed. Then another member is lost, before the group has removed this one:
// the two that are left need each other, and the copy is used again until there is a third.
func TestACopyThatIsMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		places := map[uint64]Place{1: three}
		n := newNode(t, places)
		if err := n.copies.Begin(); err != nil {
			t.Fatal(err)
		}
		n.served[1], n.free[1], n.done = errRotten, true, nil
		n.arrange(places)
		n.answer()
		n.arrange(places)
		n.did("release 1? closed: false", "close 1")
		n.free[1] = false
		for range 3 {
			n.arrange(places)
			n.answer()
			time.Sleep(time.Second)
		}
		n.did("release 1? closed: true", "release 1? closed: true", "release 1? closed: true")
		n.hidden = map[uint64]error{1: errRotten} // a copy that is opened knows of no damage
		n.arrange(places)
		n.did("open 1 [1 2 3]")
		n.answer()

		n.free[1] = true // the third is there again
		for range 4 {
			n.arrange(places)
			n.answer()
		}
		n.did("release 1? closed: false", "close 1", "release 1? closed: true", "drop 1", "open 1 []")
	})
}

// TestAMissedCopyThatCannotBeOpened is not tried again and again, and still replaced when that is possible.
func TestAMissedCopyThatCannotBeOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		places := map[uint64]Place{1: three}
		n := newNode(t, places)
		if err := n.copies.Begin(); err != nil {
			t.Fatal(err)
		}
		n.served[1], n.stored[1], n.free[1] = errRotten, errRotten, true
		for range 2 {
			n.arrange(places)
			n.answer()
		}
		n.free[1] = false
		for range 20 {
			n.arrange(places)
			n.answer()
			time.Sleep(time.Second)
		}
		if times := strings.Count(n.logged.String(), "the queues of this group refuse"); times != 1 {
			t.Errorf("the copy was opened %d times", times)
		}
		n.free[1], n.done = true, nil
		for range 3 {
			n.arrange(places)
			n.answer()
		}
		n.did("release 1? closed: true", "drop 1", "open 1 []")
	})
}

// TestAGroupThatBeginsAnew: what is open of an era that is over is closed, and goes on in the new one.
func TestAGroupThatBeginsAnew(t *testing.T) {
	n := newNode(t, map[uint64]Place{1: three})
	if err := n.copies.Begin(); err != nil {
		t.Fatal(err)
	}
	n.done = nil
	kept := Place{Members: []uint64{1}, Era: 1, Kept: 1}
	n.arrange(map[uint64]Place{1: kept})
	n.did("renewed 1", "close 1", "advance 1 to 1, keep: true, first: []", "open 1 []")
	n.arrange(map[uint64]Place{1: kept})
	n.did()
}

// TestWhatStandsInTheWayOfBeginningAnew: groups with two members, and groups of which a damaged node is the only member, if they
// are damaged. What it alone has and is whole goes to others first, and is waited for.
func TestWhatStandsInTheWayOfBeginningAnew(t *testing.T) {
	lone, elsewhere := Place{Members: []uint64{1}}, Place{Members: []uint64{2}}
	for _, c := range []struct {
		what   string
		places map[uint64]Place
		spared bool
		begins bool
	}{
		{"others have everything", map[uint64]Place{1: three, 2: three, 3: {Members: []uint64{2, 3}}}, true, true},
		{"two have one", map[uint64]Place{1: three, 2: {Members: []uint64{1, 2}}}, false, false},
		{"nobody else has what is damaged", map[uint64]Place{1: lone, 2: three}, false, false},
		{"nobody else has what is whole", map[uint64]Place{1: three, 2: lone}, true, false},
		{"it has not left yet", map[uint64]Place{1: three, 2: elsewhere}, true, false},
	} {
		n := newNode(t, c.places)
		n.stuck, n.served[2] = errors.New("it stays"), nil
		n.copies.note(1, errRotten)
		n.copies.giveUp(n.copies.Layout())
		n.copies.giveUp(n.copies.Layout())
		if times := strings.Count(n.logged.String(), "cannot be rid of its damage"); (times == 1) == (c.spared || c.begins) || times > 1 {
			t.Errorf("%s: why it does not begin anew is said %d times", c.what, times)
		}
		if slices.Contains(n.done, "spare") != c.spared || (n.copies.round != nil) != c.begins || n.copies.Stuck() == nil {
			t.Errorf("%s: %q; it asks its groups: %v", c.what, n.done, n.copies.round != nil)
		}
	}
}

// stuckNode has three groups, and damage that it cannot be rid of.
func stuckNode(t *testing.T) (n *node, pass func(rounds int)) {
	places := map[uint64]Place{1: three, 2: three, 3: three}
	n = newNode(t, places)
	if err := n.copies.Begin(); err != nil {
		t.Fatal(err)
	}
	n.done, n.stuck = nil, errors.New("the disk cannot be written to")
	return n, func(rounds int) {
		for range rounds {
			n.arrange(places)
			n.answer()
		}
	}
}

// TestANodeThatCannotBeRidOfDamage leads nothing any more, gives up its groups together, and then begins anew.
func TestANodeThatCannotBeRidOfDamage(t *testing.T) {
	n, pass := stuckNode(t)
	n.free[1], n.free[2], n.free[3] = true, true, true
	pass(4)
	n.did("spare", "release 1? closed: false", "release 2? closed: false", "release 3? closed: false")
	pass(20)
	n.did("release 1? closed: false", "release 2? closed: false", "release 3? closed: false", "close 1", "close 2", "close 3",
		"release 1? closed: true", "release 2? closed: true", "release 3? closed: true", "drop 1", "drop 2", "drop 3", "anew: the disk cannot be written to")
}

// TestWholeCopiesAreKeptUntilAllGroupsAgree: no group is weaker for as long as another one needs the node, nor is it asked meanwhile, which would keep
// its other members from leaving. What it has said before does not count afterwards.
func TestWholeCopiesAreKeptUntilAllGroupsAgree(t *testing.T) {
	n, pass := stuckNode(t)
	n.free[1], n.free[3] = true, true
	pass(4)
	n.did("spare", "release 1? closed: false", "release 2? closed: false", "release 2? closed: false", "release 2? closed: false")
	n.spared = false // an operator revives it
	pass(1)
	n.did("spare", "release 2? closed: false")
	n.free[1], n.free[2] = false, true
	if pass(20); len(n.served) != 3 {
		t.Errorf("group 1 needs the node by now, and it has done this: %q", n.done)
	}
	n.free[1] = true
	if pass(20); !strings.HasPrefix(n.done[len(n.done)-1], "anew") {
		t.Errorf("all groups agree, and it has done this: %q", n.done)
	}
}

// TestADamagedCopyIsReplacedWhileTheNodeWaits to begin anew, also one that nobody has met: its group may be the one for which another damaged node waits.
func TestADamagedCopyIsReplacedWhileTheNodeWaits(t *testing.T) {
	n, pass := stuckNode(t)
	n.hidden = map[uint64]error{2: errRotten}
	pass(1)
	n.stuck, n.free[2] = nil, true // the copy can be dropped, its file stays
	pass(6)
	done := slices.DeleteFunc(n.done, func(what string) bool { return strings.HasPrefix(what, "release") })
	if want := []string{"spare", "close 2", "drop 2", "open 2 []"}; !slices.Equal(done, want) {
		t.Errorf("done was %q, not %q", done, want)
	}
}

// TestACopyThatCannotBeReplacedStaysClosed until the node begins anew, however long the other groups take to agree.
func TestACopyThatCannotBeReplacedStaysClosed(t *testing.T) {
	for what, spoil := range map[string]func(*node){
		"it cannot be dropped":       func(*node) {},
		"its promises are forgotten": func(n *node) { n.stuck, n.forgot = nil, 2 },
		"the damage is met again":    func(n *node) { n.stuck, n.beside, n.stored[2] = nil, 2, errRotten },
	} {
		synctest.Test(t, func(t *testing.T) {
			n, pass := stuckNode(t)
			spoil(n)
			n.served[2], n.free[2] = errRotten, true
			for range 20 {
				pass(1)
				time.Sleep(time.Second)
			}
			if done := strings.Join(n.done, ", "); len(n.served) != 2 || strings.Contains(done, "open") || n.forgot != 0 && strings.Contains(done, "drop") {
				t.Errorf("%s: done was %s", what, done)
			}
			if asked := strings.Count(strings.Join(n.done, ", "), "release 2? closed: true"); asked != 1 { // each try reads all copies anew
				t.Errorf("%s: it was tried %d times", what, asked)
			}
			n.free[1], n.free[3] = true, true
			if pass(20); !strings.HasPrefix(n.done[len(n.done)-1], "anew") {
				t.Errorf("%s: done was %q", what, n.done)
			}
		})
	}
}

// TestAnOldAnswerClosesNothing: the leader may have told another member the same by now.
func TestAnOldAnswerClosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, pass := stuckNode(t)
		n.stuck, n.served[1], n.free[1] = nil, errRotten, true
		pass(1)
		time.Sleep(2 * time.Second)
		pass(2)
		n.did("release 1? closed: false", "release 1? closed: false", "close 1")
	})
}
