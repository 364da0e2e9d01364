package link

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// route connects the sessions of this node to one group: it drives an attach.Client.
type route struct {
	driver
	links  *Links
	group  uint64
	client *attach.Client
	share  atomic.Int64
	next   atomic.Pointer[route]      // the successor that was last passed a batch
	turn   chan struct{}              // held from accepting events to posting them, or the next leader's could overtake them
	timers [attach.Timers]func() bool // their stop functions; owner: the goroutine that carries out actions

	// guarded by mu; see Links.dropDead
	retired bool // it is not reported while its group is dead
	dropped bool // it passes batches on to its successor
}

// newRoute makes the route to a group. The caller holds Links.mu.
func newRoute(l *Links, id uint64) *route {
	r := &route{links: l, group: id, turn: make(chan struct{}, 1)}
	o := attach.Options{Group: id, Node: l.Node, EpochFloor: max(l.First, l.epoch), Patience: l.Patience, Backlog: l.Backlog}
	if l.Owner != nil {
		o.Owner = l.Owner(id)
	}
	r.client = attach.NewClient(o)
	r.init(r.client, r.carry)
	r.share.Store(int64(r.client.Share()))
	return r
}

// step calls the client, and carries out the resulting actions.
func (r *route) step(something func(c *attach.Client)) {
	r.mu.Lock()
	something(r.client)
	r.end()
}

// end publishes the share, releases the lock and carries out pending actions.
func (r *route) end() {
	r.share.Store(int64(r.client.Share()))
	r.finish()
}

// Share implements dispatch.Handle.
func (r *route) Share() int {
	if next := r.next.Load(); next != nil {
		return next.Share()
	}
	return int(r.share.Load())
}

// Propose implements dispatch.Handle.
func (r *route) Propose(b oplog.Batch) error {
	r.mu.Lock()
	if r.dropped {
		r.mu.Unlock()
		if next := r.links.makeWay(r.group); next != nil {
			r.next.Store(next.route)
			return next.Propose(b)
		}
		return oplog.ErrClosed
	}
	said, err := r.client.Propose(b, r.links.Upgrade.Format() >= format.V3)
	r.end()
	if len(said) > 0 {
		r.links.Inboxes.Post(queue.SessionKey{Node: b.From.Node, Session: b.From.Session}, said)
	}
	return err
}

// receive takes a leader's events for a session, and posts those that are new.
func (r *route) receive(from, epoch uint64, to queue.SessionKey, events []group.Event) {
	r.turn <- struct{}{}
	r.mu.Lock()
	events = r.client.Receive(from, epoch, to, events)
	r.share.Store(int64(r.client.Share())) // a session that the events wake looks at it
	r.mu.Unlock()
	if len(events) > 0 {
		r.links.Inboxes.Post(to, events)
	}
	<-r.turn
	r.mu.Lock()
	r.finish()
}

// taken records that bytes have reached a session.
func (r *route) taken(to queue.SessionKey, bytes int) {
	if bytes > 0 {
		r.step(func(c *attach.Client) { c.Took(to, bytes) })
	}
}

// HasRoom implements group.Waker.
func (r *route) HasRoom(of queue.SessionKey) { r.step(func(c *attach.Client) { c.HasRoom(of) }) }

func (r *route) attached(leader, epoch uint64, last []uint64) (ready bool) {
	r.step(func(c *attach.Client) { ready = c.Attached(leader, epoch, last) })
	r.links.Logger.Debug().Uint64("group", r.group).Uint64("node", leader).Uint64("epoch", epoch).Bool("taken", ready).Msg("attached")
	return ready
}

// lost ends an attachment to a node whose connection is lost. It waits for batches that are being sent, which on the next connection would
// overtake those that are lost.
func (r *route) lost(node uint64) {
	r.step(func(c *attach.Client) { c.Lost(node) })
	r.catchUp()
}

func (r *route) status() attach.ClientStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.client.Status()
}

// statusIfUsed returns the status, and whether the route counts as used.
func (r *route) statusIfUsed() (s attach.ClientStatus, used bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.retired && r.client.Dead() {
		return s, false
	}
	s = r.client.Status()
	return s, s.Epoch > r.client.EpochFloor || s.Sessions > 0 || s.Refuses
}

// retire marks the route if its group is dead. It is dropped unless it has sessions, whose batch numbers it must know if the node returns.
func (r *route) retire() (epoch uint64, dropped bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.client.Status()
	r.retired = r.client.Dead()
	r.dropped = r.retired && s.Sessions == 0
	return s.Epoch, r.dropped
}

func (r *route) close() {
	r.step((*attach.Client).Close)
	r.rest()
}

// carry carries out an action, and reports whether it succeeded.
func (r *route) carry(a *attach.Action) bool {
	switch a.Kind {
	case attach.HandIn:
		return r.handIn(a)
	case attach.Ask:
		return r.ask(a)
	case attach.Resume:
		return r.resume(a)
	case attach.Taken:
		return r.trySend(a, appendTook(nil, r.group, a.Epoch, a.Session, a.Bytes))
	case attach.Release:
		r.trySend(a, appendGone(nil, r.group, a.Epoch, a.Session)) // if the connection is lost, the leader drops the whole attachment
	case attach.Search:
		leader := cmp.Or(r.links.Leader(r.group), r.links.claims.newest(r.group))
		facts := attach.Facts{Here: r.links.Leading(r.group), Members: r.links.Members(r.group), Leader: leader}
		r.step(func(c *attach.Client) { c.Search(facts) })
	case attach.Watch:
		if r.links.Inboxes.Room(a.Session, r) {
			r.HasRoom(a.Session)
		}
	case attach.Tell:
		r.links.Inboxes.Post(a.Session, a.Events)
	case attach.Wait, attach.Stop:
		r.clock(a)
	case attach.Report:
		r.report(a.News)
	}
	return true
}

func (r *route) trySend(a *attach.Action, parts ...[]byte) bool {
	return r.links.trySend(r.group, a.Node, parts...)
}

func (r *route) handIn(a *attach.Action) bool {
	if a.Node != r.links.Node {
		return r.trySend(a, proposeParts(r.group, a.Epoch, uint64(r.links.Newest()), &a.Batch)...)
	}
	local := r.links.Local(r.group)
	return local != nil && local.Propose(a.Batch) == nil
}

// ask asks a candidate leader to attach this node.
func (r *route) ask(a *attach.Action) bool {
	r.links.Logger.Debug().Uint64("group", r.group).Uint64("node", a.Node).Uint64("epoch", a.Epoch).Msg("asking to be attached")
	era, _ := r.links.eras(r.group)
	if a.Node != r.links.Node {
		bundles := r.links.Upgrade.Format() >= format.V3
		return r.trySend(a, appendAttach(nil, kindAttach, &attachMessage{r.group, a.Epoch, r.links.First, era, a.Sessions, bundles}))
	}
	local, epoch := r.links.Local(r.group), a.Epoch
	return local != nil && !r.links.eraDiffers(r.group, era) && local.Attach(a.Sessions, func(last []uint64) bool { return r.attached(r.links.Node, epoch, last) }) == nil
}

// resume asks the leader to resend what some consumers have missed.
func (r *route) resume(a *attach.Action) bool {
	if a.Node != r.links.Node {
		return r.trySend(a, appendAttach(nil, kindResume, &attachMessage{group: r.group, epoch: a.Epoch, sessions: a.Sessions}))
	}
	local, epoch := r.links.Local(r.group), a.Epoch
	return local != nil && local.Resume(a.Sessions, func([]uint64) bool {
		now := r.status()
		return now.Ready && now.Epoch == epoch
	}) == nil
}

// clock starts a timer, or stops it.
func (r *route) clock(a *attach.Action) {
	if stop := r.timers[a.Timer]; stop != nil {
		stop()
		r.timers[a.Timer] = nil
	}
	if a.Kind == attach.Stop {
		return
	}
	after := r.links.After
	if a.Timer != attach.Patience { // tests fake only the timer that users wait for
		after = afterFunc
	}
	timer, number := a.Timer, a.Number
	r.timers[timer] = after(a.After, func() { r.step(func(c *attach.Client) { c.TimeOut(timer, number) }) })
}

func afterFunc(wait time.Duration, do func()) (stop func() bool) {
	return time.AfterFunc(wait, do).Stop
}

// report logs a change in the group's availability.
func (r *route) report(n *attach.News) {
	log := r.links.Logger.With().Uint64("group", r.group).Logger()
	switch {
	case n.Refuses:
		var members []string
		for _, node := range r.links.Members(r.group) {
			members = append(members, r.links.Name(node))
		}
		log.Error().Str("start_nodes", strings.Join(members, ", ")).Dur("after", r.links.Patience).
			Msg("the group has no leader: what is new for its queues is refused until most of the nodes that hold it are back")
	case n.Again != "":
		log.Info().Uint64("refused_messages", n.Refused.Leaderless).Uint64("refused_requests", n.Refused.Requests).
			Msg("what is new for the queues of the group is taken again: " + n.Again)
	default:
		name := fmt.Sprint("queue ", n.Dropped)
		if r.links.Describe != nil {
			name = r.links.Describe(n.Dropped)
		}
		log.Warn().Str("for", name).Bool("leaderless", n.Leaderless).
			Msg("messages that are published without confirms are dropped: their group takes nothing at the moment")
	}
}
