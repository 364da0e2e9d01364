// Package link carries out what the cores of package attach decide, between the sessions of a node and groups that may be led anywhere.
// A route drives the side of the sessions, a host that of the leader; wire.go has what nodes say to each other.
package link

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// DefaultPatience is how long a group may have no leader until what is new is refused, if nobody says.
const DefaultPatience = 10 * time.Second

// Env is what Links need of the broker. Its functions must not block.
type Env struct {
	Node    uint64
	First   uint64         // number of the first session of this life of the node
	Brokers *peers.Brokers // nil: there are no other nodes
	Inboxes *group.Inboxes
	// Local returns a group that has a member here, nil if it has none; Damage tells why it could not be opened, nil if there is none.
	Local  func(id uint64) *group.Group
	Damage func(id uint64) error
	// Members returns the nodes that hold a group.
	Members func(id uint64) []uint64
	// Leader returns the node that is said to lead a group, 0 if nobody knows.
	Leader func(id uint64) uint64
	// Owner returns the node that a group lives and dies with, 0 if there is none. Nil: there never is.
	Owner func(id uint64) uint64
	// Era returns which era of a group is known of, and which one this node's part of it is of. Nil: there is only one.
	Era func(id uint64) (known, here uint64)
	// Revision returns up to which revision this node's groups were told everything, and Newest that of the newest thing in its Catalog.
	Revision, Newest func() int64
	// Patience is how long a group may have no leader until what is new is refused. Backlog is how many bytes may wait for one
	// group.
	Patience time.Duration
	Backlog  int
	// After calls do once a time has passed, unless it is stopped before. Nil: the machine's clock decides.
	After func(wait time.Duration, do func()) (stop func() bool)
	// Describe names a queue for the log. Nil: by its number.
	Describe func(id queue.ID) string
	// Upgrade says which format is in force. Nil: the newest.
	Upgrade format.Upgrade
	// Leads tells, on its goroutine, that a group begins or ceases to be led here.
	Leads  func(g *group.Group, leading bool)
	Logger zerolog.Logger
}

// Links is the ways between the sessions of a node and all groups. It is safe for concurrent use.
type Links struct {
	Env
	ways atomic.Pointer[map[uint64]*way]

	mu       sync.Mutex        // guards what follows, and changes of ways
	lives    map[uint64]uint64 // the nodes that live, and which life of each it is; nil: nobody has said
	met      map[uint64]uint64 // the first life of each that this node has seen
	running  context.Context   // until they are closed
	stop     context.CancelFunc
	searches sync.WaitGroup
}

// way is the way to one group, and from it if it is led here.
type way struct {
	*route
	*host
}

// New makes Links. If there are other nodes, they stand at the gate of the inboxes from now on, and take what is theirs of what is said by
// those.
func New(env Env) *Links {
	if env.After == nil {
		env.After = afterFunc
	}
	env.Upgrade = cmp.Or[format.Upgrade](env.Upgrade, format.Done{})
	env.Patience, env.Backlog = cmp.Or(env.Patience, DefaultPatience), cmp.Or(env.Backlog, attach.DefaultBacklog)
	l := &Links{Env: env, met: map[uint64]uint64{}}
	l.running, l.stop = context.WithCancel(context.Background())
	l.ways.Store(&map[uint64]*way{})
	if env.Brokers != nil {
		l.handle()
		env.Inboxes.Guard(l)
	}
	return l
}

// Handle implements dispatch.Groups. It gives the way to a group also if nobody is known to hold it: it may be new, and a queue in it may be
// heard of first.
func (l *Links) Handle(id uint64) (dispatch.Handle, error) {
	if l.Stays(id) {
		return l.here(id)
	}
	w := l.way(id)
	if w == nil {
		return nil, oplog.ErrClosed
	}
	return w.route, nil
}

// way returns the way to a group, nil once the Links are closed.
func (l *Links) way(id uint64) *way {
	if w := l.known(id); w != nil {
		return w
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	all := maps.Clone(*l.ways.Load())
	if w := all[id]; w != nil || l.running.Err() != nil {
		return w
	}
	w := &way{newRoute(l, id), newHost(l, id)}
	w.client.Lives(l.lives) // nobody else has the client yet, which has nothing to do
	all[id] = w
	l.ways.Store(&all)
	return w
}

// known returns the way to a group that somebody has used, or nil.
func (l *Links) known(id uint64) *way { return (*l.ways.Load())[id] }

func (l *Links) routes(do func(c *attach.Client)) {
	for _, w := range *l.ways.Load() {
		w.route.step(do)
	}
}

func (l *Links) hosts(do func(s *attach.Server)) {
	for _, w := range *l.ways.Load() {
		w.host.step(do)
	}
}

// Leading reports whether a group is led here.
func (l *Links) Leading(id uint64) bool {
	w := l.known(id)
	return l.Brokers == nil || w != nil && w.leading()
}

// Pass implements group.Gate.
func (l *Links) Pass(to queue.SessionKey, events []group.Event) []group.Event {
	id := events[0].Group
	w := l.known(id)
	switch {
	case w != nil && w.pass(to, events):
		return nil
	case w == nil || l.Stays(id):
		return events
	}
	return w.receive(l.Node, 0, to, events)
}

// Room implements group.Gate.
func (l *Links) Room(id uint64, to queue.SessionKey, _ group.Waker) (room, elsewhere bool) {
	if w := l.known(id); w != nil {
		return w.room(to)
	}
	return true, false
}

// Leads implements group.Gate.
func (l *Links) Leads(g *group.Group, leading bool) {
	w := l.way(g.ID)
	if w == nil {
		return
	}
	w.host.step(func(s *attach.Server) { s.Leads(leading) })
	if leading {
		for _, node := range l.Brokers.Nodes() {
			l.announce(g.ID, node)
		}
	}
	l.Env.Leads(g, leading)
	w.route.step(func(c *attach.Client) {
		if leading {
			c.Leads(l.Node)
		} else {
			c.LeadsNot()
		}
	})
}

// announce tells a node that a group is led here. Its sessions may be attached to a leader that is frozen, and would not ask.
func (l *Links) announce(id, node uint64) {
	l.sent(id, node, peers.AppendNumbers([]byte{kindLeads}, id))
}

// brief tells a node what it may have missed.
func (l *Links) brief(node uint64) {
	l.Brokers.Found(node)
	for id, w := range *l.ways.Load() {
		if w.leading() && !l.Stays(id) {
			l.announce(id, node)
		}
	}
}

// Gone implements group.Gate.
func (l *Links) Gone(key queue.SessionKey) { l.routes(func(c *attach.Client) { c.Ended(key) }) }

// NodeDown implements group.Gate.
func (l *Links) NodeDown(id, node uint64) {
	if w := l.known(id); w != nil {
		w.host.step(func(s *attach.Server) { s.NodeDown(node) })
	}
}

// Renew lets a session that groups have forgotten begin anew there: one that has no client, who could connect again.
func (l *Links) Renew(key queue.SessionKey) { l.routes(func(c *attach.Client) { c.Renew(key) }) }

// Lost tells that what was sent to or by a node may be missing from its end on.
func (l *Links) Lost(node uint64) {
	l.Brokers.Lost(node)
	l.hosts(func(s *attach.Server) { s.Lost(node) })
	l.routes(func(c *attach.Client) { c.Lost(node) })
}

// Found tells that a node can be reached, perhaps again.
func (l *Links) Found(node uint64) {
	l.sent(0, node, []byte{kindAgain})
	l.brief(node)
}

// Lives tells which nodes live, and which life of each it is.
func (l *Links) Lives(nodes map[uint64]uint64) {
	l.mu.Lock()
	before := l.lives
	l.lives = nodes
	for node, life := range nodes {
		if _, met := l.met[node]; !met {
			l.met[node] = life
		}
	}
	l.mu.Unlock()
	for node := range nodes {
		if _, lived := before[node]; !lived && node != l.Node { // it was told nothing of late
			l.brief(node)
		}
	}
	l.routes(func(c *attach.Client) { c.Lives(nodes) })
}

// Met reports whether this node has seen a node alive that had a session of such a number: if it has gone since, the broker lived on without it.
func (l *Links) Met(node, session uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	life, met := l.met[node]
	return met && life <= session
}

// Advanced tells that this node's Catalog has a new revision.
func (l *Links) Advanced() { l.hosts(func(s *attach.Server) { s.Advanced(l.Revision()) }) }

// Renewed tells that the metadata knows of another era of a group: who is attached to a leader of the one before looks for another.
func (l *Links) Renewed(id uint64) {
	if w := l.known(id); w != nil {
		w.route.step((*attach.Client).Renewed)
	}
}

// RouteStatus is the state of the way to a group.
type RouteStatus struct {
	Group uint64
	attach.ClientStatus
}

// RouteStatuses returns the state of all ways that sessions of this node use.
func (l *Links) RouteStatuses() (list []RouteStatus) {
	ways := *l.ways.Load()
	for _, id := range slices.Sorted(maps.Keys(ways)) {
		if s := ways[id].status(); s.Epoch > 0 || s.Sessions > 0 || s.Refuses {
			list = append(list, RouteStatus{id, s})
		}
	}
	return list
}

// Close ends the search for leaders; nothing is proposed any more.
func (l *Links) Close() {
	l.mu.Lock()
	l.stop()
	l.mu.Unlock()
	if l.Brokers != nil {
		l.Brokers.Close()
	}
	for _, w := range *l.ways.Load() {
		w.close()
	}
	l.searches.Wait()
}

// A group that has begun anew without members that were lost is another one to its sessions: those that were given up, and still
// live, may lead what it was before, and know nothing of it yet. Who asks a leader to attach says which era of the group he knows,
// and only one in the same lets him in.

// eras tells which era of a group the metadata knows of, and which one is led here.
func (e *Env) eras(id uint64) (known, led uint64) {
	if e.Era == nil {
		return 0, 0
	}
	return e.Era(id)
}

// past reports whether what is led here is of another era than the one that somebody knows.
func (e *Env) past(id, known uint64) bool {
	_, led := e.eras(id)
	return led != known
}

// sent sends something about a group to a node, and tells whether it is on its way.
func (l *Links) sent(id, node uint64, parts ...[]byte) bool {
	err := l.Brokers.Lane.Send(node, parts...)
	if err != nil {
		l.Logger.Debug().Err(err).Uint64("node", node).Uint64("group", id).Msg("not sent")
	}
	return err == nil
}
