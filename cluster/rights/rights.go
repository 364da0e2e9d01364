// Package rights owns who may route by its picture of the metadata: nobody whose picture is older than what somebody was told is done.
// docs/design/012 says why it holds.
//
//  1. Ask begins a round: the node's questions go to all voters, and Told takes what they say.
//  2. Holds tells whether the node may route now; Wait waits for it.
//  3. Receive answers other nodes, and notes the changes they tell of.
//  4. Spread tells everybody of a change, and waits until nobody routes by an older picture.
//
// It knows neither sockets nor clocks: Env has both.
package rights

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Lasts is how long a right holds from when it was asked for. The node itself gives it up a little earlier, for clocks that run apart.
const (
	Lasts  = time.Second
	margin = Lasts / 10
)

// Env is what Rights need of the node. Its functions must not block.
type Env struct {
	Node uint64
	// Now is a clock that never goes back, and runs while the machine is suspended.
	Now func() time.Duration
	// Nodes returns the other nodes of the cluster, alive or not, and Voters those that hold groups, this one too if it does.
	Nodes, Voters func() []uint64
	// Asks reports whether another node may have asked etcd for the right within Lasts, as far as this one has heard. Look calls do once
	// it has heard of all that have said so up to a revision, if that happens.
	Asks func(node uint64) bool
	Look func(revision int64, do func())
	// Revision is up to which revision this node's picture has everything, and Changed that of the newest change in it. Reached calls
	// do once the picture has everything up to a revision.
	Revision, Changed func() int64
	Reached           func(revision int64, do func())
	// CaughtUp calls done once the picture has everything that etcd had when it was called. Nil: etcd is never set back.
	CaughtUp func(done func())
	// Again has Ask called soon.
	Again func()
	// Send gives bytes to another node. They may be lost.
	Send func(node uint64, data []byte)
}

// Rights is a node's part in them. It is safe for concurrent use.
type Rights struct {
	Env
	began time.Duration
	until atomic.Int64 // Now at which the node's own right ends

	mu      sync.Mutex // guards what follows
	newest  int64      // revision that somebody has told of, or that is here
	checks  bool       // etcd is being asked whether it has that revision
	lately  int64      // the newest that was told of since then
	granted map[uint64]grant
	round   round
	awake   time.Duration    // since when the node has asked without a long pause
	thawed  time.Duration    // when it went on after such a pause; 0: there was none
	changes map[*change]bool // that wait in Spread
	held    chan struct{}    // closed when the right is there again
}

// grant is a yes that was said to a node.
type grant struct {
	revision int64
	until    time.Duration
}

// round is one question to all voters.
type round struct {
	number uint64 // never the same again, also in the next life
	asked  time.Duration
	yes    map[uint64]bool
}

// change is one that is being spread.
type change struct {
	revision int64
	has      map[uint64]bool          // the nodes that have it
	noted    map[uint64]bool          // the nodes that say yes to no older picture any more
	granted  map[uint64]time.Duration // until when their yes lets a node, or anybody, route by an older picture
	looks    bool                     // Env.Look was called
	looked   atomic.Bool              // and has answered
	news     chan struct{}            // one place
}

// anybody stands for a node where a voter has forgotten to whom it said yes.
const anybody = 0

// New makes Rights. The node has none yet.
func New(env Env) *Rights {
	return &Rights{Env: env, began: env.Now(), granted: map[uint64]grant{}, changes: map[*change]bool{}, held: make(chan struct{})}
}

// Messages are a byte that says what it is, and numbers of 8 bytes.
const (
	kindAsk    = 'a' // revision of the picture, number of the round: may I route?
	kindYes    = 'y' // number of the round
	kindNewer  = 'n' // revision that is known of
	kindChange = 'c' // revision that was committed
	kindNoted  = 'o' // revision; then pairs: a node, and for how many nanoseconds it may still route by an older picture
	kindHas    = 'h' // revision that is here
)

func encode(kind byte, numbers ...uint64) []byte {
	data := []byte{kind}
	for _, n := range numbers {
		data = binary.LittleEndian.AppendUint64(data, n)
	}
	return data
}

// Ask begins a round. It is to be called a few times in Lasts.
func (r *Rights) Ask() {
	r.mu.Lock()
	now := r.Now()
	r.wake(now)
	r.round = round{number: max(r.round.number+1, uint64(now)), asked: now, yes: map[uint64]bool{}}
	number, revision := r.round.number, r.Revision()
	r.newest = max(r.newest, r.Changed())
	if r.newest <= revision {
		r.granted[r.Node] = grant{revision: revision, until: r.round.asked + Lasts}
		r.yes(r.Node, number)
	}
	r.mu.Unlock()
	for _, node := range r.Voters() {
		if node != r.Node {
			r.Send(node, encode(kindAsk, uint64(revision), number))
		}
	}
	if r.beginCheck() {
		r.CaughtUp(r.endCheck)
	}
}

// beginCheck reports whether etcd is to be asked about a revision that has not come. It may never: after a restore of etcd, a node that has not
// noticed it yet tells of revisions from before, and this one would say no to every picture.
func (r *Rights) beginCheck() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.CaughtUp == nil || r.checks || r.newest <= r.Revision() {
		return false
	}
	r.checks, r.lately = true, 0
	return true
}

// endCheck forgets what was told of before the check: the picture has it, or etcd has not.
func (r *Rights) endCheck() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks, r.newest = false, max(r.Changed(), r.lately)
}

// yes counts what a voter said.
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

// Confirmed gives the right for what etcd's leader has said: at a moment that is not before asked, the picture was the newest, and showed
// that this node asks.
func (r *Rights) Confirmed(asked time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.extend(asked)
}

func (r *Rights) extend(asked time.Duration) {
	until := int64(asked + Lasts - margin)
	if until <= r.until.Load() {
		return
	}
	r.until.Store(until)
	if time.Duration(until) > r.Now() {
		close(r.held)
		r.held = make(chan struct{})
	}
}

// Holds reports whether the node may route by its picture, as it is from now on.
func (r *Rights) Holds() bool { return int64(r.Now()) < r.until.Load() }

// HoldsFor reports whether the node may route for a while yet.
func (r *Rights) HoldsFor(d time.Duration) bool { return int64(r.Now()+d) < r.until.Load() }

// wake notes that the node was frozen, if it has not asked for long: others have not refused it meanwhile.
func (r *Rights) wake(now time.Duration) {
	if now-r.round.asked > Lasts {
		r.awake = now
		if r.round.number > 0 {
			r.thawed = now
		}
	}
}

// Thawed reports whether the node was frozen for about as long as a right lasts, or longer, and has gone on within some time.
func (r *Rights) Thawed(within time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.Now()
	r.wake(now)
	return r.thawed != 0 && now-r.thawed < within
}

// Wait waits until the node may route. It gives false once the node has asked in vain for as long as patience, or when stop is closed.
func (r *Rights) Wait(stop <-chan struct{}, patience time.Duration) bool {
	for {
		r.mu.Lock()
		held, now := r.held, r.Now()
		r.wake(now)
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

// ErrMessage is returned for bytes that no node sends.
var ErrMessage = errors.New("rights: not a message between nodes")

// Receive takes what another node has sent.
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
	case kindNewer: // it is not noted: nodes would keep telling each other of one that etcd does not have
		r.Reached(int64(first), r.Again)
	case kindChange:
		r.told(from, int64(first))
	case kindNoted, kindHas:
		r.answered(from, data[0], int64(first), rest)
	default:
		return ErrMessage
	}
	return nil
}

// vote answers whether a node may route by a picture.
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

// note notes that there is a revision. The node's own yes counts for no older picture from now on; once it has the revision, it asks.
// It gives who may still route by an older one with this node's yes, as in kindNoted.
func (r *Rights) note(revision int64) (older []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest, r.lately = max(r.newest, revision), max(r.lately, revision)
	now := r.Now()
	if left := r.began + Lasts - now; left > 0 { // what was granted in the life before is forgotten
		older = append(older, anybody, uint64(left))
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

// told takes a change from the node that has made it.
func (r *Rights) told(from uint64, revision int64) {
	r.Send(from, encode(kindNoted, slices.Insert(r.note(revision), 0, uint64(revision))...))
	r.Reached(revision, func() { r.Send(from, encode(kindHas, uint64(revision))) })
}
