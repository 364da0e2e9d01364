// Package link carries out the actions of the cores in package attach, between the sessions of a node and groups that may be led on any
// node. A route drives the sessions' side, a host the leader's; wire.go has the messages between nodes.
package link

import (
	"cmp"
	"context"
	"fmt"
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

// DefaultPatience is the default for how long a group may be leaderless before new work is rejected.
const DefaultPatience = 10 * time.Second

// Env is what Links need of the broker. Its functions must not block.
type Env struct {
	Node    uint64
	First   uint64         // number of the first session of this life of the node
	Brokers *peers.Brokers // nil: there are no other nodes
	Inboxes *group.Inboxes
	// Local returns a group that has a member here, nil if it has none. Damage returns why it could not be opened, nil if it is not damaged.
	Local  func(id uint64) *group.Group
	Damage func(id uint64) error
	// Members returns the nodes that hold a group.
	Members func(id uint64) []uint64
	// Leader returns the reported leader of a group, 0 if unknown.
	Leader func(id uint64) uint64
	// Owner returns the node that a group lives and dies with, 0 if there is none. Nil: there never is.
	Owner func(id uint64) uint64
	// Era returns a group's era according to the metadata, and the era of this node's copy. Nil: there is only one.
	Era func(id uint64) (known, here uint64)
	// Revision returns the revision up to which this node's groups have been notified of all changes. Newest returns that of the newest
	// item in its Catalog.
	Revision, Newest func() int64
	// Patience is how long a group may be leaderless before new work is rejected. Backlog is how many bytes may wait for one group.
	Patience time.Duration
	Backlog  int
	// After calls do after a delay, unless it is stopped first. Nil: the system clock is used.
	After func(wait time.Duration, do func()) (stop func() bool)
	// Describe names a queue for the log. Nil: by its number.
	Describe func(id queue.ID) string
	// Name names a node for the log. Nil: by its number.
	Name func(node uint64) string
	// Upgrade provides the format in force. Nil: the newest.
	Upgrade format.Upgrade
	// Leads is called on a group's goroutine when this node gains or loses its leadership.
	Leads  func(g *group.Group, leading bool)
	Logger zerolog.Logger
}

// Links connects the sessions of a node to all groups. It is safe for concurrent use.
type Links struct {
	Env
	ways       atomic.Pointer[map[uint64]*groupLink]
	claims     claims
	announcing sync.Mutex // serialises announcements, so that the last one sent has the newest state

	mu       sync.Mutex        // guards what follows, and changes of ways
	lives    map[uint64]uint64 // the current life of each live node; nil: not reported yet
	met      map[uint64]uint64 // the first life of each that this node has seen
	epoch    uint64            // the highest of the routes that were dropped
	running  context.Context   // cancelled by Close
	stop     context.CancelFunc
	searches sync.WaitGroup
}

// groupLink is the route to one group, and its host for when it is led here.
type groupLink struct {
	*route
	*host
}

// New makes Links. In a cluster they install themselves as the gate of the inboxes, and register handlers for their messages from other nodes.
func New(env Env) *Links {
	if env.After == nil {
		env.After = afterFunc
	}
	if env.Name == nil {
		env.Name = func(node uint64) string { return fmt.Sprint(node) }
	}
	env.Upgrade = cmp.Or[format.Upgrade](env.Upgrade, format.Done{})
	env.Patience, env.Backlog = cmp.Or(env.Patience, DefaultPatience), cmp.Or(env.Backlog, attach.DefaultBacklog)
	l := &Links{Env: env, met: map[uint64]uint64{}, claims: claims{of: map[uint64][]uint64{}}}
	l.running, l.stop = context.WithCancel(context.Background())
	l.ways.Store(&map[uint64]*groupLink{})
	if env.Brokers != nil {
		l.handle()
		env.Inboxes.Guard(l)
	}
	return l
}

// Handle implements dispatch.Groups. It returns a route even if no node is known to hold the group: the group may be new, and one of its
// queues may become known first.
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

// way returns the link to a group and creates it if necessary; nil once the Links are closed.
func (l *Links) way(id uint64) *groupLink {
	if w := l.known(id); w != nil {
		return w
	}
	return l.makeWay(id)
}

// makeWay is way under the lock, so that it never returns a link that is being dropped.
func (l *Links) makeWay(id uint64) *groupLink {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.known(id); w != nil || l.running.Err() != nil {
		return w
	}
	all := maps.Clone(*l.ways.Load())
	w := &groupLink{newRoute(l, id), newHost(l, id)}
	w.client.Lives(l.lives) // the client is not shared yet, and this causes no actions
	all[id] = w
	l.ways.Store(&all)
	return w
}

// known returns the link to a group if it has been created, or nil.
func (l *Links) known(id uint64) *groupLink { return (*l.ways.Load())[id] }

func (l *Links) routes(do func(c *attach.Client)) {
	for _, w := range *l.ways.Load() {
		w.route.step(do)
	}
}

// Leading reports whether a group is led here.
func (l *Links) Leading(id uint64) bool {
	w := l.known(id)
	return l.Brokers == nil || w != nil && w.leading()
}

// Pass implements group.Gate.
func (l *Links) Pass(parcels []group.Parcel) []group.Parcel {
	id := parcels[0].Events[0].Group
	w := l.known(id)
	if w == nil {
		return parcels
	}
	if parcels = w.pass(parcels); l.Stays(id) {
		return parcels
	}
	for _, p := range parcels {
		w.receive(l.Node, 0, p.To, p.Events)
	}
	return nil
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
	for _, node := range l.Brokers.Nodes() {
		l.announce(g.ID, node)
	}
	l.Env.Leads(g, leading)
	w.route.step(func(c *attach.Client) {
		if leading {
			c.Leads(l.Node)
		} else {
			c.LeadsNot()
		}
	})
	if !leading { // batches for this term must fail now: in the next they would overtake those that are lost
		w.host.catchUp()
		w.route.catchUp()
	}
}

// resyncNode sends a node the notices and announcements that it may have missed.
func (l *Links) resyncNode(node uint64) {
	l.Brokers.Found(node)
	for id, w := range *l.ways.Load() {
		if w.leading() && !l.Stays(id) {
			l.announce(id, node)
		}
	}
}

// Gone implements group.Gate.
func (l *Links) Gone(key queue.SessionKey) { l.routes(func(c *attach.Client) { c.Ended(key) }) }

// End ends sessions of another node in a group that is led here. If the leadership is lost meanwhile, that is left to the next leader.
func (l *Links) End(id uint64, down *queue.Down) {
	if w := l.known(id); w != nil {
		w.host.step(func(s *attach.Server) { s.End(down) })
	}
}

// NodeDown implements group.Gate.
func (l *Links) NodeDown(id, node uint64) {
	if w := l.known(id); w != nil {
		w.host.step(func(s *attach.Server) { s.NodeDown(node) })
	}
}

// Renew lets a session that groups have forgotten start again there. It is for sessions without a client that could reconnect.
func (l *Links) Renew(key queue.SessionKey) { l.routes(func(c *attach.Client) { c.Renew(key) }) }

// Lost is called when the last messages sent to or by a node may have been lost.
func (l *Links) Lost(node uint64) {
	l.Brokers.Lost(node)
	l.claims.forget(node)
	for _, w := range *l.ways.Load() {
		w.host.lost(node)
		w.route.lost(node)
	}
}

// Found is called when a node becomes reachable, possibly again.
func (l *Links) Found(node uint64) {
	l.trySend(0, node, []byte{kindAgain})
	l.resyncNode(node)
}

// Lives is called with the live nodes and the current life of each.
func (l *Links) Lives(nodes map[uint64]uint64) {
	l.mu.Lock()
	before := l.lives
	l.lives = nodes
	for node, life := range nodes {
		if _, met := l.met[node]; !met {
			l.met[node] = life
			l.dropDead()
		}
	}
	l.mu.Unlock()
	for node := range nodes {
		if _, lived := before[node]; !lived && node != l.Node { // it has missed recent notices
			l.resyncNode(node)
		}
	}
	l.routes(func(c *attach.Client) { c.Lives(nodes) })
}

// dropDead drops the unused links to the transient groups of dead nodes. It is called for each new node, since nodes that replace each
// other would leave ever more of them. The caller holds mu.
func (l *Links) dropDead() {
	all := maps.Clone(*l.ways.Load())
	maps.DeleteFunc(all, func(_ uint64, w *groupLink) bool {
		epoch, dropped := w.retire()
		if dropped {
			l.epoch = max(l.epoch, epoch)
		}
		return dropped
	})
	l.ways.Store(&all)
}

// Met reports whether this node has seen alive the life of a node that had the given session number. If that life has ended since, the
// broker kept running without it.
func (l *Links) Met(node, session uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	life, met := l.met[node]
	return met && life <= session
}

// Advanced is called when this node's Catalog has a new revision.
func (l *Links) Advanced() {
	for _, w := range *l.ways.Load() {
		w.host.step(func(s *attach.Server) { s.Advanced(l.Revision()) })
	}
}

// Renewed is called when the metadata show a new era of a group. A route that is attached to a leader of the previous era searches for another.
func (l *Links) Renewed(id uint64) {
	if w := l.known(id); w != nil {
		w.route.step((*attach.Client).Renewed)
	}
}

// RouteStatus is the state of the route to a group.
type RouteStatus struct {
	Group uint64
	attach.ClientStatus
}

// RouteStatuses returns the state of all routes that sessions of this node use.
func (l *Links) RouteStatuses() (list []RouteStatus) {
	ways := *l.ways.Load()
	for _, id := range slices.Sorted(maps.Keys(ways)) {
		if s, used := ways[id].statusIfUsed(); used {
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

// A group that has started a new era without its lost members is a different group to its sessions. Abandoned members that are still alive
// may lead the old era without knowing of the new one. A request to attach therefore names the era that the requester knows, and only a
// leader of that era accepts it.

// eras returns a group's era according to the metadata, and the era that is led here.
func (e *Env) eras(id uint64) (known, led uint64) {
	if e.Era == nil {
		return 0, 0
	}
	return e.Era(id)
}

// eraDiffers reports whether the era that is led here differs from the one that a requester knows.
func (e *Env) eraDiffers(id, known uint64) bool {
	_, led := e.eras(id)
	return led != known
}

// trySend sends a message about a group to a node, and reports whether it was accepted for sending.
func (l *Links) trySend(id, node uint64, parts ...[]byte) bool {
	err := l.Brokers.Lane.Send(node, parts...)
	if err != nil {
		l.Logger.Debug().Err(err).Uint64("node", node).Uint64("group", id).Msg("not sent")
	}
	return err == nil
}
