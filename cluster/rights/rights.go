// Package rights owns which nodes may route by their view of the metadata. No node may route by a view that lacks a change already reported
// as done. The right to route is a lease, granted by a majority of the voters. docs/design/012 explains why this holds.
//
//  1. Ask begins a round: it sends the node's request to all voters.
//  2. Holds reports whether the node may route at present; Wait waits until it may.
//  3. Receive handles the requests and answers of other nodes, and records the changes that they announce.
//  4. Spread announces a change to all nodes, and waits until none routes by an older view.
//
// It uses neither sockets nor clocks: Env supplies both.
package rights

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Lasts is how long a right holds, counted from the request. The node itself gives it up a little earlier, to allow for clock drift.
const (
	Lasts  = time.Second
	margin = Lasts / 10
)

// Env is what Rights needs from the node. Its functions must not block.
type Env struct {
	Node uint64
	// Now is a monotonic clock that keeps running while the machine is suspended.
	Now func() time.Duration
	// Nodes returns the other nodes of the cluster, alive or not. Voters returns the nodes that hold groups, including this one if it does.
	Nodes, Voters func() []uint64
	// Asks reports whether another node may have asked etcd for the right within Lasts, as far as this node knows. Look calls do once this
	// node knows of all nodes that had announced this up to a revision, which may be never.
	Asks func(node uint64) bool
	Look func(revision int64, do func())
	// Revision returns the revision up to which this node's view is complete, and Changed that of the newest change in it. Reached calls do
	// once the view is complete up to a revision.
	Revision, Changed func() int64
	Reached           func(revision int64, do func())
	// CaughtUp calls done once the view has everything that etcd had at the call. Nil: etcd is never rolled back.
	CaughtUp func(done func())
	// LongPause is how long a frozen node takes to be given up by the others. After such a pause the node gets no right until Rejoin has
	// called done: the voters that grant it may have been given up with it. Rejoin nil: pauses do not matter.
	LongPause time.Duration
	Rejoin    func(done func())
	// Again schedules a call of Ask.
	Again func()
	// Send sends bytes to another node. They may be lost.
	Send func(node uint64, data []byte)
}

// Rights is one node's part in the protocol. It is safe for concurrent use.
type Rights struct {
	Env
	began time.Duration
	until atomic.Int64 // Env.Now at which the node's own right ends

	mu      sync.Mutex // guards what follows
	newest  int64      // newest revision that was announced, or is in the view
	checks  bool       // a check whether etcd has that revision is in progress
	lately  int64      // newest revision announced since that check began
	granted map[uint64]grant
	round   round
	awake   time.Duration    // since when the node has asked without a long pause
	thawed  time.Duration    // when it resumed after such a pause; 0: there was none
	rejoins int              // calls of Env.Rejoin that are not done
	changes map[*change]bool // that wait in Spread
	held    chan struct{}    // closed when the right is renewed
}

// grant is a yes vote that was sent to a node.
type grant struct {
	revision int64
	until    time.Duration
}

// round is one request to all voters.
type round struct {
	number uint64 // never reused, not even in the next life
	asked  time.Duration
	yes    map[uint64]bool
}

// change is a metadata change that is being spread.
type change struct {
	revision int64
	has      map[uint64]bool          // the nodes whose view has it
	noted    map[uint64]bool          // the nodes that have stopped granting to older views
	granted  map[uint64]time.Duration // by node, or anyNode: until when earlier grants let it route by an older view
	looks    bool                     // Env.Look was called
	looked   atomic.Bool              // and has called back
	news     chan struct{}            // capacity 1
}

// anyNode represents all nodes, for a voter that has forgotten its grants.
const anyNode = 0

// New returns Rights for a node that does not hold the right yet.
func New(env Env) *Rights {
	return &Rights{Env: env, began: env.Now(), granted: map[uint64]grant{}, changes: map[*change]bool{}, held: make(chan struct{})}
}

// A message is a type byte, followed by numbers of 8 bytes.
const (
	kindAsk    = 'a' // revision of the view, number of the round: requests the right
	kindYes    = 'y' // number of the round
	kindNewer  = 'n' // the newer revision that the voter knows of
	kindChange = 'c' // revision that was committed
	kindNoted  = 'o' // revision; then pairs: a node, and for how many nanoseconds it may still route by an older view
	kindHas    = 'h' // revision that the sender's view has
)

func encode(kind byte, numbers ...uint64) []byte {
	data := []byte{kind}
	for _, n := range numbers {
		data = binary.LittleEndian.AppendUint64(data, n)
	}
	return data
}

// Ask begins a round. It must be called a few times per Lasts.
func (r *Rights) Ask() {
	r.mu.Lock()
	now := r.Now()
	r.detectPause(now)
	rejoin := r.pausedLong(now)
	if rejoin {
		r.rejoins++
	}
	r.round = round{number: max(r.round.number+1, uint64(now)), asked: now, yes: map[uint64]bool{}}
	number, revision := r.round.number, r.Revision()
	r.newest = max(r.newest, r.Changed())
	if r.newest <= revision {
		r.granted[r.Node] = grant{revision: revision, until: r.round.asked + Lasts}
		r.yes(r.Node, number)
	}
	r.mu.Unlock()
	if rejoin {
		r.Rejoin(r.rejoined)
	}
	for _, node := range r.Voters() {
		if node != r.Node {
			r.Send(node, encode(kindAsk, uint64(revision), number))
		}
	}
	if r.beginCheck() {
		r.CaughtUp(r.endCheck)
	}
}

// beginCheck reports whether to ask etcd about an announced revision that has not arrived. It may never arrive: after a restore of etcd, a
// node that has not noticed the restore announces revisions from before it, and this node would then refuse every request.
func (r *Rights) beginCheck() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.CaughtUp == nil || r.checks || r.newest <= r.Revision() {
		return false
	}
	r.checks, r.lately = true, 0
	return true
}

// endCheck forgets the revisions announced before the check: either the view has them, or etcd does not.
func (r *Rights) endCheck() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks, r.newest = false, max(r.Changed(), r.lately)
}

// yes counts a voter's grant.
func (r *Rights) yes(node, number uint64) {
	if number != r.round.number {
		return
	}
	r.round.yes[node] = true
	voters, count := r.Voters(), 0
	for _, voter := range voters {
		if r.round.yes[voter] {
			count++
		}
	}
	if count > len(voters)/2 {
		r.extend(r.round.asked)
	}
}

// Confirmed grants the right on the word of etcd's leader: at some moment not before asked, the view was the newest, and showed this node as asking.
func (r *Rights) Confirmed(asked time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.extend(asked)
}

func (r *Rights) extend(asked time.Duration) {
	until := int64(asked + Lasts - margin)
	if until <= r.until.Load() || r.rejoins > 0 || r.pausedLong(r.Now()) {
		return
	}
	r.until.Store(until)
	if time.Duration(until) > r.Now() {
		close(r.held)
		r.held = make(chan struct{})
	}
}

// Holds reports whether the node may route by its view, as read after this call.
func (r *Rights) Holds() bool { return int64(r.Now()) < r.until.Load() }

// HoldsFor reports whether the node's right lasts for at least d more.
func (r *Rights) HoldsFor(d time.Duration) bool { return int64(r.Now()+d) < r.until.Load() }

// Wait waits until the node may route. It returns false once the node has asked in vain for as long as patience, or when stop is closed.
func (r *Rights) Wait(stop <-chan struct{}, patience time.Duration) bool {
	for {
		r.mu.Lock()
		held, now := r.held, r.Now()
		r.detectPause(now)
		left := max(time.Duration(r.until.Load()), r.began, r.awake) + patience - now
		r.mu.Unlock()
		if r.Holds() {
			return true
		}
		if left <= 0 {
			return false
		}
		select {
		case <-held:
		case <-time.After(left):
		case <-stop:
			return false
		}
	}
}

// ErrMessage is returned for a malformed message.
var ErrMessage = errors.New("rights: not a message between nodes")

// Receive handles a message from another node.
func (r *Rights) Receive(from uint64, data []byte) error {
	if len(data) < 9 || len(data)%8 != 1 {
		return ErrMessage
	}
	first, rest := binary.LittleEndian.Uint64(data[1:]), []uint64(nil)
	for number := range slices.Chunk(data[9:], 8) {
		rest = append(rest, binary.LittleEndian.Uint64(number))
	}
	if data[0] == kindAsk && len(rest) != 1 || data[0] == kindNoted && len(rest)%2 != 0 {
		return ErrMessage
	}
	switch data[0] {
	case kindAsk:
		r.Send(from, r.vote(from, int64(first), rest[0]))
	case kindYes:
		r.mu.Lock()
		defer r.mu.Unlock()
		r.yes(from, first)
	case kindNewer: // not recorded: nodes would keep announcing a revision that etcd lacks
		r.Reached(int64(first), r.Again)
	case kindChange:
		r.onChange(from, int64(first))
	case kindNoted, kindHas:
		r.answered(from, data[0], int64(first), rest)
	default:
		return ErrMessage
	}
	return nil
}

// vote answers whether a node may route by a view of this revision.
func (r *Rights) vote(node uint64, revision int64, number uint64) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest = max(r.newest, r.Changed())
	if revision < r.newest {
		return encode(kindNewer, uint64(r.newest))
	}
	r.granted[node] = grant{revision: revision, until: r.Now() + Lasts}
	return encode(kindYes, number)
}

// note records that a revision exists. From then on this node grants nothing to older views, not even to its own; it asks once it has the
// revision. It returns the nodes that may still route by an older view under its grants, as in kindNoted.
func (r *Rights) note(revision int64) (older []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest, r.lately = max(r.newest, revision), max(r.lately, revision)
	now := r.Now()
	if left := r.began + Lasts - now; left > 0 { // the grants of the previous life are unknown
		older = append(older, anyNode, uint64(left))
	}
	for node, g := range r.granted {
		if g.until <= now {
			delete(r.granted, node)
		} else if g.revision < revision {
			older = append(older, node, uint64(g.until-now))
		}
	}
	return older
}

// onChange handles the announcement of a change by the node that made it.
func (r *Rights) onChange(from uint64, revision int64) {
	r.Send(from, encode(kindNoted, slices.Insert(r.note(revision), 0, uint64(revision))...))
	r.Reached(revision, func() { r.Send(from, encode(kindHas, uint64(revision))) })
}
