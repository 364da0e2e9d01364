package rights

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// town is some nodes with a clock, a network and an etcd that a test drives by hand.
type town struct {
	t        *testing.T
	random   *rand.Rand
	now      time.Duration
	newest   int64 // revision in etcd
	nodes    map[uint64]*resident
	letters  []letter
	marks    []*mark
	done     int64 // the newest revision of which somebody was told that it is done
	answered int64 // changes
}

// mark says in etcd, between two revisions, that a node asks there for the right. until is 0 while it is there.
type mark struct {
	node        uint64
	from, until int64
}

// resident is a node.
type resident struct {
	*Rights
	id       uint64
	revision int64
	waiting  map[int64][]func()
	frozen   bool
	cut      bool     // from etcd
	heard    int64    // up to which revision it knows the marks
	looking  []func() // wait until it hears the next time
	town     *town
	mark     *mark                    // its own; nil: there is none
	askers   map[uint64]time.Duration // until when others count as such
	asked    time.Duration            // of etcd: it was newest at revision
	awaits   int64
	change   *change // that it makes
	others   []uint64
	began    time.Duration
}

type letter struct {
	from, to uint64
	data     []byte
	at       time.Duration
}

func newTown(t *testing.T, seed uint64, backends, frontends int) *town {
	w := &town{t: t, random: rand.New(rand.NewPCG(seed, 5)), now: time.Hour, newest: 1, nodes: map[uint64]*resident{}}
	var voters []uint64
	for id := uint64(1); id <= uint64(backends); id++ {
		voters = append(voters, id)
	}
	all := func(but uint64) (list []uint64) {
		for id := uint64(1); id <= uint64(len(w.nodes)); id++ {
			if id != but {
				list = append(list, id)
			}
		}
		return list
	}
	for id := uint64(1); id <= uint64(backends+frontends); id++ {
		n := &resident{town: w, askers: map[uint64]time.Duration{}, id: id, revision: 1, waiting: map[int64][]func(){}}
		w.nodes[id] = n
		n.Rights = New(Env{
			Node: id, Now: func() time.Duration { return w.now }, Nodes: func() []uint64 { return all(id) }, Voters: func() []uint64 { return voters },
			Asks:     func(node uint64) bool { return w.now < n.askers[node] },
			Look:     func(_ int64, do func()) { n.looking = append(n.looking, do) },
			Revision: func() int64 { return n.revision }, Changed: func() int64 { return n.revision }, Again: func() {},
			Reached: func(revision int64, do func()) {
				if n.revision >= revision {
					do()
					return
				}
				n.waiting[revision] = append(n.waiting[revision], do)
			},
			CaughtUp: func(done func()) {
				if !n.cut {
					n.Reached(w.newest, done)
				}
			},
			Send: func(to uint64, data []byte) {
				if w.random.IntN(10) > 0 { // or it is lost
					w.letters = append(w.letters, letter{id, to, data, w.now + time.Duration(w.random.Int64N(int64(200*time.Millisecond)))})
				}
			},
		})
	}
	return w
}

// learn takes in what etcd's watch says.
func (n *resident) learn(revision int64) {
	n.revision = revision
	for _, r := range slices.Sorted(maps.Keys(n.waiting)) {
		if r <= revision {
			list := n.waiting[r]
			delete(n.waiting, r)
			for _, do := range list {
				do()
			}
		}
	}
}

// hear takes in what the other watch says, which tells who asks etcd.
func (n *resident) hear(revision int64) {
	for _, m := range n.town.marks {
		switch {
		case m.from > revision || m.until != 0 && m.until <= n.heard:
		case m.until == 0 || m.until > revision:
			n.askers[m.node] = math.MaxInt64
		default:
			n.askers[m.node] = n.town.now + Lasts
		}
	}
	n.heard = revision
	for _, do := range n.looking {
		do()
	}
	n.looking = nil
}

// step lets a little time pass, and a few things happen.
func (w *town) step() {
	w.now += time.Duration(w.random.Int64N(int64(30 * time.Millisecond)))
	rest := w.letters[:0]
	var arrived []letter
	for _, l := range w.letters {
		if l.at <= w.now && !w.nodes[l.to].frozen {
			arrived = append(arrived, l)
		} else {
			rest = append(rest, l)
		}
	}
	w.letters = rest
	for _, l := range arrived {
		if err := w.nodes[l.to].Receive(l.from, l.data); err != nil {
			w.t.Fatal(err)
		}
	}
	for id := uint64(1); id <= uint64(len(w.nodes)); id++ {
		w.live(w.nodes[id])
	}
	for _, n := range w.nodes {
		if !n.frozen && n.Holds() && n.revision < w.done {
			w.t.Fatalf("node %d may route by revision %d, and %d was answered", n.id, n.revision, w.done)
		}
	}
}

// live is what a node does in a step.
func (w *town) live(n *resident) {
	if w.random.IntN(150) == 0 {
		n.frozen = !n.frozen
	}
	if w.random.IntN(200) == 0 {
		n.cut = !n.cut
	}
	if n.mark != nil && w.random.IntN(40) == 0 { // it needs it no more, or its lease has ended
		w.newest++
		n.mark.until, n.mark = w.newest, nil
	}
	if !n.cut && w.random.IntN(400) == 0 { // it starts anew: it has forgotten what it said, and has read everything from etcd
		n.Rights, n.waiting, n.change, n.awaits, n.frozen = New(n.Env), map[int64][]func(){}, nil, 0, false
		n.learn(w.newest)
		n.hear(w.newest)
	}
	if n.frozen {
		return
	}
	if !n.cut && w.random.IntN(3) == 0 {
		n.learn(w.newest)
	}
	if !n.cut && w.random.IntN(30) == 0 {
		n.hear(w.newest)
	}
	if w.random.IntN(8) == 0 {
		n.Ask()
	}
	if !n.cut && w.random.IntN(20) == 0 {
		if n.mark == nil {
			w.newest++
			n.mark = &mark{node: n.id, from: w.newest}
			w.marks = append(w.marks, n.mark)
		}
		n.asked, n.awaits = w.now, w.newest
	}
	if n.awaits > 0 && n.revision >= n.awaits {
		n.Confirmed(n.asked)
		n.awaits = 0
	}
	w.changes(n)
}

// changes lets a node change the metadata, or look whether its change is done.
func (w *town) changes(n *resident) {
	if n.change == nil {
		if !n.cut && w.random.IntN(60) == 0 {
			w.newest++
			n.learn(w.newest)
			n.change, n.others, n.began = n.begin(w.newest), n.Nodes(), w.now
		}
		return
	}
	if w.random.IntN(10) == 0 {
		n.announce(n.change, n.others)
	}
	if _, done := n.remaining(n.change, n.others, n.began); done {
		w.done = max(w.done, n.change.revision)
		w.answered++
		n.end(n.change)
		n.change = nil
	} else if w.random.IntN(300) == 0 { // whoever waits has given up
		n.end(n.change)
		n.change = nil
	}
}

// TestNobodyRoutesByAnOldPicture: nodes stop and go on, are cut off from etcd, and messages are late or lost. As soon as a change is
// answered, no node without it has the right to route; and most of the time most nodes have it.
func TestNobodyRoutesByAnOldPicture(t *testing.T) {
	const steps = 3000
	seeds := int64(100)
	if testing.Short() {
		seeds = 20
	}
	changes, held, all := int64(0), 0, 0
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newTown(t, seed, 1+int(seed%5), int(seed%3))
			for range steps {
				w.step()
				for _, n := range w.nodes {
					if n.Holds() {
						held++
					}
				}
			}
			changes, all = changes+w.answered, all+steps*len(w.nodes)
		})
	}
	if changes < 10*seeds || held < all/3 {
		t.Errorf("%d changes were answered, and nodes could route %d times in %d", changes, held, all)
	}
}

// TestWithoutEtcd: etcd is away for everybody, and nodes give each other the right to go on; the smaller side of a split has none.
func TestWithoutEtcd(t *testing.T) {
	w := newTown(t, 1, 3, 0)
	w.exchange(1, 2, 3)
	for id, n := range w.nodes {
		if !n.Holds() {
			t.Errorf("node %d may not route while nobody reaches etcd", id)
		}
	}
	w.exchange(1, 2)
	if !w.nodes[1].Holds() || !w.nodes[2].Holds() || w.nodes[3].Holds() {
		t.Errorf("the larger side may route: %v, %v; the smaller: %v", w.nodes[1].Holds(), w.nodes[2].Holds(), w.nodes[3].Holds())
	}
}

// TestARevisionThatEtcdLacksIsForgotten: a node has told of it that had not noticed yet that etcd was restored. If it were kept, nobody could
// route once etcd is away.
func TestARevisionThatEtcdLacksIsForgotten(t *testing.T) {
	for _, kind := range []byte{kindNewer, kindChange} {
		w := newTown(t, 1, 3, 0)
		for _, id := range []uint64{1, 2} {
			if err := w.nodes[id].Receive(3, encode(kind, 1_000_000)); err != nil {
				t.Fatal(err)
			}
		}
		w.exchange(1, 2, 3)
		w.exchange(1, 2, 3)
		for id, n := range w.nodes {
			if !n.Holds() {
				t.Errorf("%c: node %d may not route", kind, id)
			}
		}
	}
}

// TestPatienceBeginsWhenANodeGoesOn: one that was frozen for long has not been refused anything. Who comes first waits for the others' answer.
func TestPatienceBeginsWhenANodeGoesOn(t *testing.T) {
	w := newTown(t, 1, 1, 0)
	n := w.nodes[1]
	n.Ask()
	w.now += time.Hour
	stop := make(chan struct{})
	close(stop)
	if n.Wait(stop, 0) {
		t.Error("a node that was frozen may route at once")
	}
	const patience = time.Minute
	may := make(chan bool)
	go func() { may <- n.Wait(nil, patience) }()
	select {
	case <-may:
		t.Fatal("nobody is waited for")
	case <-time.After(time.Millisecond):
	}
	n.Confirmed(w.now)
	if !<-may {
		t.Error("a node that has the right again may not route")
	}
}

// TestANodeThatIsGoneDelaysNoChange: once its last right is over, a change is answered as soon as the others have it,
// though these hold rights by older pictures.
func TestANodeThatIsGoneDelaysNoChange(t *testing.T) {
	w := newTown(t, 1, 3, 0)
	w.exchange(1, 2, 3)
	w.exchange(1, 2)
	w.exchange(1, 2)
	n := w.nodes[1]
	n.learn(2)
	c := n.begin(2)
	for !c.noted[2] {
		n.announce(c, n.Nodes())
		w.deliver(1, 2)
	}
	if _, done := n.remaining(c, n.Nodes(), w.now); done {
		t.Fatal("the change is answered while node 2 may route without it")
	}
	w.nodes[2].learn(2)
	w.deliver(1, 2)
	if _, done := n.remaining(c, n.Nodes(), w.now); done {
		t.Fatal("the change is answered before it is known whether node 3 has asked etcd")
	}
	n.hear(2)
	if wait, done := n.remaining(c, n.Nodes(), w.now); !done {
		t.Errorf("the change waits for another %v", wait)
	}
}

// exchange lets some nodes ask each other for a second.
func (w *town) exchange(nodes ...uint64) {
	for range 20 {
		w.now += 50 * time.Millisecond
		for _, id := range nodes {
			w.nodes[id].Ask()
		}
		w.deliver(nodes...)
	}
}

// deliver gives some nodes what is on its way to them, at once. The rest is lost.
func (w *town) deliver(nodes ...uint64) {
	for len(w.letters) > 0 {
		l := w.letters[0]
		if w.letters = w.letters[1:]; !slices.Contains(nodes, l.to) {
			continue
		}
		if err := w.nodes[l.to].Receive(l.from, l.data); err != nil {
			w.t.Fatal(err)
		}
	}
}

// TestANodeThatAsksEtcdIsWaitedFor, though no voter has heard of it for long: it may have its right from there.
func TestANodeThatAsksEtcdIsWaitedFor(t *testing.T) {
	w := newTown(t, 1, 1, 1)
	w.exchange(1)
	w.exchange(1)
	w.marks = append(w.marks, &mark{node: 2, from: 2})
	w.nodes[2].Confirmed(w.now)
	n, began := w.nodes[1], w.now
	n.learn(3)
	c := n.begin(3)
	for done := false; !done; w.now += 10 * time.Millisecond {
		if _, done = n.remaining(c, n.Nodes(), began); done && w.nodes[2].Holds() {
			t.Fatal("the change is answered while node 2 may route without it")
		}
		n.hear(3)
	}
}

// TestANodeKnowsThatItWasFrozen before it has asked again, and for a while. A slow start is no freeze.
func TestANodeKnowsThatItWasFrozen(t *testing.T) {
	now := time.Hour
	none := func() int64 { return 0 }
	r := New(Env{Node: 1, Now: func() time.Duration { return now }, Voters: func() []uint64 { return nil }, Revision: none, Changed: none})
	for i, step := range []struct {
		pause  time.Duration
		thawed bool
	}{{5 * Lasts, false}, {Lasts / 2, false}, {2 * Lasts, true}, {Lasts / 2, true}, {Lasts / 2, false}} {
		if now += step.pause; r.Thawed(Lasts) != step.thawed {
			t.Errorf("step %d: thawed is not %v", i, step.thawed)
		}
		r.Ask()
	}
}

// TestANodeThatHasJustJoinedIsWaitedFor by one that has not heard of it yet: the voters have given it the right.
func TestANodeThatHasJustJoinedIsWaitedFor(t *testing.T) {
	w := newTown(t, 1, 3, 1)
	w.exchange(1, 2, 3, 4)
	w.exchange(1, 2, 3, 4)
	known, n, began := []uint64{2, 3}, w.nodes[1], w.now
	for id := range uint64(3) {
		w.nodes[id+1].learn(2)
	}
	c := n.begin(2)
	for !c.has[2] || !c.has[3] {
		clear(c.noted) // so that they are told again what was lost
		c.noted[1] = true
		n.announce(c, known)
		w.deliver(1, 2, 3)
	}
	if !w.nodes[4].Holds() {
		t.Fatal("node 4 has no right")
	}
	for done := false; !done; w.now += 10 * time.Millisecond {
		if _, done = n.remaining(c, known, began); done && w.nodes[4].Holds() {
			t.Fatal("the change is answered while node 4 may route without it")
		}
		n.announce(c, known)
		w.deliver(1, 2, 3)
		n.hear(2)
	}
}
