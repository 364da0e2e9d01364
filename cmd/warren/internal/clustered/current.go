package clustered

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/rights"
	"github.com/warrenmq/warren/cluster/transport"
	"github.com/warrenmq/warren/store/format"
)

// current keeps checking that this node's view of the metadata is the newest: see package rights.
type current struct {
	node       *Node
	rights     *rights.Rights
	running    context.Context    // of run, which makes all calls of rights.Ask
	runs       sync.WaitGroup     // run, and what it starts
	stop       context.CancelFunc // ends run
	again      chan struct{}      // capacity 1: ask immediately
	asking     sync.Mutex         // one request to etcd at a time
	probing    sync.Mutex         // one probe at a time
	allowed    time.Duration      // how long etcd has for the next probe; guarded by probing
	unanswered atomic.Bool        // etcd has not answered the last probe
	told       atomic.Bool        // the refusal of messages was logged

	mu     sync.Mutex               // guards what follows
	askers map[uint64]bool          // nodes that ask etcd for the right, in the last view
	seen   map[uint64]time.Duration // when each node was last known to ask

	behind   *waiters // for this node to have all current metadata
	unfenced *waiters // for the fence to be raised, and then for the same
}

const (
	// askEvery is how often the voters are asked.
	askEvery = rights.Lasts / 4
	// askingTime is how long a node stays registered as asking etcd for the right, after it last did so.
	askingTime = 3 * rights.Lasts
	// answerTime is how long etcd has to answer a trivial request before another route to it is tried.
	answerTime = rights.Lasts / 2
	// answerTimeMost is that time for an etcd that is always slow.
	answerTimeMost = 4 * answerTime
	// catchUpTime bounds one attempt to catch up with etcd.
	catchUpTime = time.Second
	// probeEvery is how often etcd is probed.
	probeEvery = rights.Lasts
)

func newCurrent(n *Node) *current {
	c := &current{node: n, allowed: answerTime, again: make(chan struct{}, 1), behind: newWaiters(), unfenced: newWaiters(), seen: map[uint64]time.Duration{}}
	c.rights = rights.New(rights.Env{
		Node: n.Self.ID, Now: sinceBoot, Nodes: c.others, Voters: c.voters, Asks: c.asked, Look: c.look,
		Revision: n.metadata.Revision, Changed: n.metadata.Changed, Reached: n.metadata.Reached, CaughtUp: c.behind.add, Again: c.soon,
		LongPause: cmp.Or(n.Lease, etcdmeta.DefaultTTL) / 2, Rejoin: c.rejoin,
		Send: func(node uint64, data []byte) { _ = n.network.Send(node, transport.Notes, data) }, // a lost request is repeated
	})
	return c
}

// others returns the other nodes that belong to the cluster.
func (c *current) others() (list []uint64) {
	for id := range c.node.registry.View().Nodes {
		if id != c.node.Self.ID {
			list = append(list, id)
		}
	}
	return list
}

// voters returns the nodes that hold groups.
func (c *current) voters() (list []uint64) {
	for id, n := range c.node.registry.View().Nodes {
		if n.Backend {
			list = append(list, id)
		}
	}
	return list
}

// view records which nodes may get the right from etcd.
func (c *current) view(v *membership.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.askers { // a node that has stopped asking was asking until now
		c.seen[id] = sinceBoot()
	}
	c.askers = v.Asking
}

// look calls do once the views have reached a revision. They have a watch of their own, which reports progress only on request.
func (c *current) look(revision int64, do func()) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), rights.Lasts)
		defer cancel()
		if c.node.nodesPart.Reach(ctx, revision) == nil {
			do()
		}
	}()
}

// asked reports whether a node may have got the right from etcd within the time that a right lasts.
func (c *current) asked(node uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, was := c.seen[node]
	return c.askers[node] || was && sinceBoot()-at < rights.Lasts
}

func (c *current) soon() {
	select {
	case c.again <- struct{}{}:
	default: // already requested
	}
}

// start keeps renewing the right until the broker's sessions have ended, which can be seconds after Node.Rest. Not for longer: once
// the node is gone, changes on other nodes wait until its last right has ended.
func (c *current) start(ctx context.Context) {
	ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	c.runs.Go(func() { c.run(ctx) })
}

func (c *current) close() error {
	c.stop()
	c.runs.Wait()
	return nil
}

// run keeps renewing the right until ctx ends.
func (c *current) run(ctx context.Context) {
	c.running = ctx
	every := time.NewTicker(askEvery)
	defer every.Stop()
	probed, unsure := sinceBoot(), sinceBoot()
	c.runs.Go(func() { c.behind.serve(ctx, 0, c.catchUp) })
	c.runs.Go(func() { c.unfenced.serve(ctx, fenceEvery, c.fence) })
	for {
		c.rights.Ask()
		select {
		case <-every.C:
		case <-c.again:
		case <-ctx.Done():
			return
		}
		sure := c.rights.HoldsFor(rights.Lasts / 2)
		if sure {
			c.told.Store(false)
		} else {
			unsure = sinceBoot()
			c.runs.Go(func() { c.askEtcd(ctx) })
		}
		if sinceBoot()-unsure > askingTime && c.node.registry.View().Asking[c.node.Self.ID] {
			c.runs.Go(func() { c.stopAsking(ctx) })
		}
		if !sure && c.unanswered.Load() && c.on() {
			c.askNodes()
		}
		if now := sinceBoot(); !sure || now-probed >= probeEvery {
			probed = now
			c.runs.Go(func() { c.probeEtcd(ctx) })
			c.runs.Go(func() { c.node.metadata.settleAll(ctx) })
		}
	}
}

// askEtcd gets the right from etcd's leader, if the voters do not grant it. The node first registers that in etcd, so that changes wait for it.
func (c *current) askEtcd(ctx context.Context) {
	if !c.on() || !c.asking.TryLock() {
		return
	}
	defer c.asking.Unlock()
	ctx, cancel := context.WithTimeout(ctx, rights.Lasts)
	defer cancel()
	n := c.node
	if !n.registry.View().Asking[n.Self.ID] && n.registry.SetAsking(ctx, n.Self.ID, true) != nil {
		return
	}
	asked := sinceBoot()
	if newest, err := n.metadata.IsNewest(ctx, n.Prefix+membersPart+membership.AskingKey(n.Self.ID)); err == nil && newest {
		c.rights.Confirmed(asked)
	}
}

// stopAsking records that the voters are enough for this node again, so that changes need not wait for its lease if it dies.
func (c *current) stopAsking(ctx context.Context) {
	if !c.asking.TryLock() {
		return
	}
	defer c.asking.Unlock()
	ctx, cancel := context.WithTimeout(ctx, rights.Lasts)
	defer cancel()
	_ = c.node.registry.SetAsking(ctx, c.node.Self.ID, false) // it is tried again
}

func (c *current) catchUp(ctx context.Context) bool { return catchUpWith(ctx, c.node.metadata.Store) }

// fenceEvery leaves room between fences. Each fails all transactions in flight, and each deletion that fails calls for another.
const fenceEvery = time.Second

// fence raises the fence as soon as etcd takes changes, and catches up with it. It returns false if ctx ends first.
func (c *current) fence(ctx context.Context) bool {
	for c.node.metadata.Fence(ctx) != nil {
		select {
		case <-time.After(waitPause):
		case <-ctx.Done():
			return false
		}
	}
	return c.catchUp(ctx)
}

// catchUpWith waits until a part of the metadata has all that etcd has at present. It returns false if ctx ends first.
func catchUpWith(ctx context.Context, part *etcdmeta.Store) bool {
	for {
		attempt, cancel := context.WithTimeout(ctx, catchUpTime)
		err := part.CatchUp(attempt)
		if cancel(); err == nil {
			return true
		}
		select {
		case <-time.After(waitPause):
		case <-ctx.Done():
			return false
		}
	}
}

// probeEtcd checks that the route to etcd works. Connections that stay silent are closed, and new ones take another route.
func (c *current) probeEtcd(ctx context.Context) {
	if !c.probing.TryLock() {
		return
	}
	defer c.probing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, c.allowed)
	defer cancel()
	asked := sinceBoot()
	c.unanswered.Store(true)
	err := c.node.metadata.Answers(ctx)
	c.unanswered.Store(err != nil)
	c.allowed = nextAllowed(c.allowed, sinceBoot()-asked)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		c.node.ways.Silent(asked)
	}
}

// nextAllowed returns the next probe's timeout: twice the duration of the last probe, and it shrinks only slowly. Another route does not
// help if etcd is overloaded.
func nextAllowed(allowed, took time.Duration) time.Duration {
	return min(max(2*took, allowed*7/8, answerTime), answerTimeMost)
}

// on reports whether all nodes support rights, which takes format.V3.
func (c *current) on() bool { return c.node.upgrade.Format() >= format.V3 }

// Holds reports whether this node may route by its view of the metadata.
func (c *current) Holds() bool { return !c.on() || c.rights.Holds() }

// Wait waits until the node may route. It returns false after patience, or when stop is closed.
func (c *current) Wait(stop <-chan struct{}, patience time.Duration) bool {
	if c.Holds() || c.rights.Wait(stop, patience) {
		return true
	}
	if c.told.CompareAndSwap(false, true) {
		c.node.Logger.Warn().Strs("silent", c.silent()).
			Msg("messages that are published without confirms are dropped, and others refused: this node cannot know whether its metadata are the newest")
	}
	return false
}

// silent returns the names of the other nodes that cannot be reached.
func (c *current) silent() (names []string) {
	v := c.node.registry.View()
	for id, n := range v.Nodes {
		if id != c.node.Self.ID && !c.node.living.reachable(id) {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}
