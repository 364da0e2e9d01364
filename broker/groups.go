package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/forward"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/jobs"
	"github.com/warrenmq/warren/broker/link"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/cluster/copies"
	"github.com/warrenmq/warren/store/oplog"
)

// groups holds this node's groups, and the links to those of other nodes.
type groups struct {
	copies    *copies.Copies // of the groups for durable queues
	transient int
	node      uint64
	open      atomic.Pointer[map[uint64]*group.Group]
	links     *link.Links
	cluster   *Cluster // nil: standalone
	alive     atomic.Pointer[map[uint64]uint64]
	losses    sync.Map // the last connection loss of each node, by node id
	replayed  sync.Map // this node's recent replays by replayKey: contexts that end when the queues have the messages
	former    sync.Map // the ids of the queues of an earlier life that could not be deleted at the start
	start     openParams
	closing   atomic.Bool  // the broker is stopping
	followed  atomic.Int64 // revision of the last change passed to the groups. The Catalog shows it before its commands are proposed

	workers    *jobs.Workers
	env        *forward.Env
	mu         sync.Mutex                    // guards what follows, and changes of open
	forwarders map[uint64]*forward.Forwarder // nil once they are closed
	running    sync.WaitGroup
	complete   chan struct{} // closed once all groups serve: until then a target might be missing or not answer
}

// openParams holds what is needed to open a group.
type openParams struct {
	durable, direct oplog.Host
	inboxes         *group.Inboxes
	hooks           group.Hooks
	logger          zerolog.Logger
}

// at returns this node's member of a group, or nil if it has none.
func (g *groups) at(id uint64) *group.Group { return (*g.open.Load())[id] }

// transientBase is the lowest id of the groups whose queues live and die with their node. Such an id is 1<<63 | node<<16 | number.
const transientBase = 1 << 63

func (g *groups) transientID(i int) uint64 { return transientBase | g.node<<16 | uint64(i) }

// place picks a group for a new queue. It spreads queues evenly over the groups of the right size, avoiding those that are damaged or lack
// a quorum. A queue with the client-local leader locator goes to a group that this node leads, if there is one.
func (g *groups) place(c *topology.Catalog, q *topology.Queue) uint64 {
	number := q.ID >> 1 // ids are odd
	if !q.Lasting() {
		return g.transientID(int(number % uint64(g.transient)))
	}
	ids := g.fitting(g.copiesOf(c, q))
	if len(ids) == 0 {
		return 0
	}
	sound := func(id uint64) bool { return g.copies.Refuses(id) == nil && g.hasQuorum(id) }
	var wishes []func(id uint64) bool // in order of preference
	if node := q.WantedLeader(); node != 0 && g.cluster != nil {
		wishes = append(wishes, func(id uint64) bool { return g.links.LeaderOf(id) == node }, g.onlyOn(node))
	}
	if g.leaderLocator(c, q) == "client-local" {
		wishes = append(wishes, g.links.Leading, g.onlyOn(g.node))
	}
	for _, wish := range append(wishes, func(uint64) bool { return true }) {
		if id, ok := choose(ids, number, func(id uint64) bool { return sound(id) && wish(id) }); ok {
			return id
		}
	}
	return ids[number%uint64(len(ids))]
}

// leaderLocator returns a new queue's own locator, or else the node's.
func (g *groups) leaderLocator(c *topology.Catalog, q *topology.Queue) string {
	if own := q.LeaderLocator(c); own != "" || g.cluster == nil {
		return own
	}
	return g.cluster.LeaderLocator
}

// onlyOn returns a test for groups whose only member is on a node. It will lead them, even if they are too new to have a leader.
func (g *groups) onlyOn(node uint64) func(id uint64) bool {
	return func(id uint64) bool { return slices.Equal(g.copies.Layout().Of(id).Members, []uint64{node}) }
}

// choose returns one of the ids that fit. The choice is deterministic in number, and uniform.
func choose(ids []uint64, number uint64, fits func(uint64) bool) (id uint64, ok bool) {
	fitting := slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return !fits(id) })
	if len(fitting) == 0 {
		return 0, false
	}
	return fitting[number%uint64(len(fitting))], true
}

// begin opens all groups that have a member on this node.
func (g *groups) begin(o openParams) error {
	g.start = o
	g.copies.Groups, g.copies.Logger = g, o.logger
	defer close(g.complete)
	for i := range g.transient {
		if err := g.Open(g.transientID(i), []uint64{g.node}); err != nil {
			return err
		}
	}
	if err := g.copies.Begin(); err != nil {
		return err
	}
	return g.waitCurrent()
}

// waitCurrent waits until every group that exists only on this node has requeued what the sessions of an earlier life held. No client is
// served before that. Groups that other nodes may lead are awaited when they are needed.
func (g *groups) waitCurrent() error {
	var current sync.WaitGroup
	for id, opened := range *g.open.Load() {
		if !g.links.Stays(id) {
			continue
		}
		current.Add(1)
		if err := opened.Ask(func(*queue.Set) { current.Done() }); err != nil {
			return fmt.Errorf("starting group %d: %w", id, err)
		}
	}
	current.Wait()
	return nil
}

// Handle implements dispatch.Groups.
func (g *groups) Handle(id uint64) (dispatch.Handle, error) { return g.links.Handle(id) }

// Counts implements session.Groups.
func (g *groups) Counts(id uint64, q queue.ID, done func(queue.Counts, bool)) {
	opened := g.at(id)
	if !g.links.Stays(id) {
		g.askCounts(id, q, done)
		return
	}
	if opened == nil || opened.Ask(func(s *queue.Set) { done(g.counts(opened, s, q), true) }) != nil {
		done(queue.Counts{}, g.copies.Refuses(id) == nil)
	}
}

// markUsed proposes the command that marks a queue as used. It does not wait.
func (g *groups) markUsed(q *topology.Queue, c queue.Command) {
	to, err := g.links.Handle(q.Group)
	if err == nil {
		err = to.Propose(oplog.Batch{Data: queue.Encode(c)})
	}
	if err != nil {
		g.start.logger.Warn().Err(err).Str("vhost", q.VHost).Str("queue", q.Name).Msg("a queue's expiry timer could not be renewed")
	}
}

// follow passes a metadata change to the groups whose queues it affects.
func (g *groups) follow(change topology.Change) {
	defer g.followed.Store(change.Catalog.Revision)
	for _, opened := range *g.open.Load() {
		opened.Advanced()
	}
	touched := map[uint64]bool{}
	for _, c := range change.Queues {
		for _, q := range []*topology.Queue{c.Before, c.After} {
			if q != nil {
				touched[q.Group] = true
			}
		}
	}
	for id := range touched {
		if opened := g.at(id); opened != nil {
			opened.Follow(change.Queues)
		}
	}
	if len(change.VHosts) > 0 {
		for _, opened := range *g.open.Load() {
			opened.DropLetters(change)
		}
	}
}

// deadLetters wakes the forwarder of a group, creating it on first use.
func (g *groups) deadLetters(from *group.Group, id queue.ID) {
	g.mu.Lock()
	if g.forwarders == nil { // the letters wait for the next leader
		g.mu.Unlock()
		return
	}
	f := g.forwarders[from.ID]
	if f != nil && !f.Of(from) { // the group was closed and reopened
		f.Close()
		f = nil
	}
	if f == nil {
		f = forward.New(g.env, from, func(run func()) {
			g.running.Go(func() {
				<-g.complete
				run()
			})
		})
		g.forwarders[from.ID] = f
	}
	g.mu.Unlock()
	f.Wake(id)
}

// refused returns a letter in a queue's outbox that its targets reject, or 0 if there is none.
func (g *groups) refused(of uint64, id queue.ID) uint64 {
	g.mu.Lock()
	f := g.forwarders[of]
	g.mu.Unlock()
	if f == nil {
		return 0
	}
	return f.Refused(id)
}

// awaitApplied waits until every group has applied all commands submitted so far.
func (g *groups) awaitApplied(ctx context.Context, closed <-chan struct{}) error {
	open := *g.open.Load()
	applied := make(chan struct{}, len(open))
	for _, opened := range open {
		if err := opened.Barrier(func() { applied <- struct{}{} }); err != nil {
			return err
		}
	}
	for range open {
		select {
		case <-applied:
		case <-closed: // a closed group does not answer
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (g *groups) close() error {
	if g.workers != nil {
		g.workers.Close()
	}
	if g.links != nil {
		g.links.Close()
	}
	g.mu.Lock()
	for _, f := range g.forwarders {
		f.Close()
	}
	g.forwarders = nil
	g.mu.Unlock()
	g.running.Wait()
	var failed error
	for _, opened := range *g.open.Load() {
		failed = cmp.Or(opened.Close(), failed)
	}
	return failed
}
