package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/link"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/cluster/copies"
	"github.com/warrenmq/warren/store/format"
)

// Cluster connects a broker to the cluster it belongs to. Its functions must not block.
type Cluster struct {
	// Peers carries messages between brokers. Messages from other nodes must be passed to [Broker.Receive].
	Peers peers.Carrier
	// Groups are the groups for durable queues and their placements. [Broker.Arrange] changes them.
	Groups map[uint64]Placement
	// Member provides the node operations that the local copies of groups need.
	Member copies.Member
	// Release asks a group that this node leads to stop relying on a member whose copy is damaged; see raftlog.Host.Release.
	Release func(group, node, term uint64, closed bool, done func(free bool))
	// These functions stand in for the methods of Member, for programs that leave Member nil.
	Left    func(group uint64) bool
	Era     func(group uint64) uint64
	Advance func(group, era uint64, keep bool, first []uint64) (advanced bool, err error)
	Drop    func(group uint64) error
	Search  func(groups []uint64, done func())
	Stuck   func() error
	Anew    func(why error)
	Look    func()
	Spare   func()
	Term    func(group uint64) (uint64, error)
	// FirstSession is lower than every session number of this life of the node (this run of its process), and higher than those of all earlier lives.
	FirstSession uint64
	// Leader returns the node that is believed to lead a group, or 0 if that is unknown.
	Leader func(group uint64) uint64
	// Reachable reports whether this node has a connection to another. Nil: all live nodes are reachable.
	Reachable func(node uint64) bool
	// Aside carries requests and responses separately from Peers, so that they delay no other traffic. They too must be passed to [Broker.Receive].
	Aside peers.Carrier
	// Size returns the group size for queues that are to be replicated on this many nodes. copies is 0 if a queue does not specify a number.
	Size func(copies int64) int
	// Want requests groups of a size, waits until one exists, and returns all groups.
	Want func(ctx context.Context, size int) (map[uint64]Placement, error)
	// Patience is how long a group may have no leader before new publishes and requests for its queues are rejected. Default 10 s, minimum
	// 3 s: an ordinary leader change takes less than 2 s.
	Patience time.Duration
	// Backlog is how many bytes may be pending on this node for one group. Default 64 MiB, minimum 1 MiB.
	Backlog int
	// LeaderLocator applies to new queues that have none by argument or policy. Only client-local has an effect. Default: they are spread.
	LeaderLocator string
	// Picture reports whether this node's metadata is fresh enough to route by. Nil: it always is.
	Picture Picture
	// Dismissed, if not nil, is called by Close once the sessions have ended, and deleted their queues. Picture need not be kept fresh from then on.
	Dismissed func()
	// Others are the other nodes that change the metadata. Nil: changes do not wait for them.
	Others topology.Others
	// CaughtUp calls done once, as soon as this node has all metadata that existed at the time of the call. Nil: it always has.
	CaughtUp func(done func())
	// Fence is CaughtUp, after making sure that no metadata change which any node has sent so far can take effect later. Nil: none can.
	Fence func(done func())
	// Nodes describes the cluster to the HTTP API. The broker itself fills in how to query other nodes, and which nodes lead the groups.
	Nodes cluster.Cluster
}

// Picture reports on the freshness of a node's view of the metadata. The node must not route by a view that may lack a change which was
// already acknowledged to a client.
type Picture interface {
	// Holds reports whether the node may route by its view now.
	Holds() bool
	// Wait waits until the node may route by its view. It returns false once the node has been unable to for as long as patience, or when stop is closed.
	Wait(stop <-chan struct{}, patience time.Duration) bool
}

// Placement specifies which nodes hold a group.
type Placement = copies.Place

// mayRoute returns the function by which sessions consult the Picture, or nil if there is none.
func (c *Config) mayRoute() func(stop <-chan struct{}) bool {
	if c.Cluster == nil || c.Cluster.Picture == nil {
		return nil
	}
	picture, patience := c.Cluster.Picture, cmp.Or(c.Cluster.Patience, link.DefaultPatience)
	return func(stop <-chan struct{}) bool { return picture.Holds() || picture.Wait(stop, patience) }
}

// nodes returns the HTTP API's view of the cluster.
func (b *Broker) nodes() *cluster.Cluster {
	links := b.groups.links
	if b.peers == nil {
		alone := cluster.Alone(b.config.NodeName, b.config.Node)
		known := alone.Nodes
		alone.Drain = b.announcingDrain(b.maintain)
		alone.Nodes = func() []cluster.Node {
			list := known()
			list[0].Drained = b.drained.Load()
			return list
		}
		return alone
	}
	nodes := b.config.Cluster.Nodes
	nodes.Self, nodes.Members, nodes.Leader = b.config.Node, b.groups.membersOf, links.LeaderOf
	nodes.Drain = b.announcingDrain(nodes.Drain)
	nodes.Ask = func(ctx context.Context, node uint64, question []byte) ([]byte, error) {
		return b.peers.Ask(ctx, node, peers.Request{Kind: peers.API, Body: question})
	}
	nodes.Refused = func() (list []uint64) {
		for _, way := range links.RouteStatuses() {
			if way.Refuses {
				list = append(list, way.Group)
			}
		}
		return list
	}
	return &nodes
}

// targets caches, by group, the replica counts that the quorum queues of a Catalog are to grow to.
type targets struct {
	revision int64
	copies   map[uint64]int64
}

// TargetSizes returns, for each group with quorum queues, the number of members that the current policies ask for, and no less than least.
func (b *Broker) TargetSizes(least int) map[uint64]int {
	catalog, known := b.editor.Catalog(), b.targets.Load()
	if known == nil || known.revision != catalog.Revision {
		known = &targets{catalog.Revision, catalog.TargetCopies()}
		b.targets.Store(known)
	}
	sizes := map[uint64]int{}
	for group, copies := range known.copies {
		sizes[group] = max(least, int(min(copies, math.MaxInt32)))
	}
	return sizes
}

// places returns the initial placements of the groups.
func (c *Config) places() map[uint64]Placement {
	if c.Cluster != nil {
		return c.Cluster.Groups
	}
	groups := map[uint64]Placement{}
	for i := range uint64(c.Groups) {
		groups[i+1] = Placement{Members: []uint64{c.Node}, First: []uint64{c.Node}}
	}
	return groups
}

// Minimum values of Cluster's fields.
const (
	patienceLeast = 3 * time.Second
	backlogLeast  = 1 << 20
)

// Validate fills in defaults and rejects invalid values.
func (c *Cluster) Validate() error {
	setIfZero(&c.Patience, link.DefaultPatience)
	setIfZero(&c.Backlog, attach.DefaultBacklog)
	if c.Patience < patienceLeast {
		return fmt.Errorf("cluster_patience is %v, the least is %v", c.Patience, patienceLeast)
	}
	if c.Backlog < backlogLeast {
		return fmt.Errorf("cluster_backlog is %d bytes, the least is %d", c.Backlog, backlogLeast)
	}
	return nil
}

// membersOf returns the nodes that hold a group. A group for transient queues is on the node encoded in its id.
func (g *groups) membersOf(id uint64) []uint64 {
	if owner := ownerOf(id); owner != 0 {
		return []uint64{owner}
	}
	return g.copies.Layout().Of(id).Members
}

// ownerOf returns the node that a transient group lives and dies with, or 0 for other groups.
func ownerOf(id uint64) uint64 {
	if id >= transientBase {
		return (id &^ transientBase) >> 16
	}
	return 0
}

// reaches reports whether there is a connection to another node.
func (c *Cluster) reaches(node uint64) bool {
	return c == nil || c.Reachable == nil || c.Reachable(node)
}

// nameOf names a node for the log.
func (c *Cluster) nameOf(node uint64) string {
	if c.Nodes.Nodes != nil {
		for _, n := range c.Nodes.Nodes() {
			if n.ID == node {
				return n.Name
			}
		}
	}
	return fmt.Sprint("node ", node)
}

// connect creates the links to all groups, and to the other brokers if there are any.
func (b *Broker) connect(inboxes *group.Inboxes, first uint64) {
	env := link.Env{
		Node: b.config.Node, First: first, Inboxes: inboxes, Local: b.groups.at, Damage: b.groups.copies.Refuses, Members: b.groups.membersOf, Leader: ownerOf,
		Revision: b.groups.followed.Load, Newest: func() int64 { return b.editor.Catalog().Newest },
		Upgrade: b.config.Upgrade, Describe: b.describe, Owner: ownerOf, Leads: b.groups.leadershipChanged, Logger: b.config.area("queue"),
	}
	if c := b.config.Cluster; c != nil {
		b.peers = peers.New(peers.Env{
			Node: b.config.Node, Lane: c.Peers, Aside: c.Aside, Nodes: b.groups.others, Answers: b.answers(), Alarms: b.ownAlarms, Alarmed: b.otherAlarms,
			Counts: b.registry.Counts, Told: b.registry.Told, Replied: b.replied, Upgrade: b.config.Upgrade, Logger: b.config.area("queue"),
		})
		env.Brokers, env.Patience, env.Backlog = b.peers, c.Patience, c.Backlog
		member := c.member()
		env.Era = func(id uint64) (known, here uint64) { return b.groups.copies.Layout().Of(id).Era, member.Era(id) }
		env.Name = c.nameOf
		env.Leader = func(id uint64) uint64 { return cmp.Or(ownerOf(id), c.Leader(id)) }
	}
	b.groups.links = link.New(env)
}

// tallyPause is the minimum interval at which a node sends its connection and channel counts.
const tallyPause = 50 * time.Millisecond

// tellTallies sends this node's connection and channel counts to the other nodes whenever they change.
func (b *Broker) tellTallies(stirred <-chan struct{}) {
	for {
		select {
		case <-stirred:
			b.peers.TellCounts()
			b.registry.Forget(b.belongs)
		case <-b.running.Done():
			return
		}
		if !b.await(time.After(tallyPause)) {
			return
		}
	}
}

// exchangeShares moves the shares of rate limits to the nodes that have the clients. Until the format supports that, each node applies the
// full limits by itself.
func (b *Broker) exchangeShares() {
	pause := time.Tick(limits.ExchangePause)
	for {
		if b.config.Upgrade.Format() >= format.V3 {
			b.registry.Rates.Divide(b.config.Node, b.config.Cluster.FirstSession)
			if b.registry.Rates.Exchange(time.Now()) {
				b.peers.TellCounts()
			}
		}
		if !b.await(pause) {
			return
		}
	}
}

// describe names a queue for the log.
func (b *Broker) describe(id queue.ID) string {
	if q := b.editor.Catalog().QueueByID(uint64(id)); q != nil {
		return check.QueueName(q.VHost, q.Name)
	}
	return fmt.Sprintf("queue %d", id)
}

// Receive handles a message that another node's broker has sent through its Cluster.Peers or Cluster.Aside.
func (b *Broker) Receive(from uint64, data []byte) { b.peers.Receive(from, data) }

// Found notifies the broker that a node has become reachable, for the first time or again.
func (b *Broker) Found(node uint64) { b.groups.links.Found(node) }

// Lost notifies the broker that messages sent to a node may not have arrived.
func (b *Broker) Lost(node uint64) {
	b.groups.noteLoss(node)
	b.groups.links.Lost(node)
}

// Alive passes the live nodes to the broker, each with the lowest session number of its current life. In the groups that this node leads,
// messages held by older sessions are requeued.
func (b *Broker) Alive(nodes map[uint64]uint64) {
	here := func(nodes map[uint64]uint64) bool { _, lives := nodes[b.config.Node]; return lives }
	if before := b.groups.alive.Swap(&nodes); before != nil && here(*before) && !here(nodes) {
		b.registry.Each((*session.Session).LoseExclusive)
	}
	b.groups.links.Lives(nodes)
	b.registry.Alive(nodes)
	b.alarms.Keep(func(node uint64) bool { _, lives := nodes[node]; return lives })
	for _, g := range b.groups.listLed() {
		b.groups.endDeadSessions(g)
	}
}

// belongs reports whether a node is a member of the cluster, alive or not.
func (b *Broker) belongs(node uint64) bool {
	return slices.ContainsFunc(b.nodes().Nodes(), func(n cluster.Node) bool { return n.ID == node })
}

// endDeadSessions ends the sessions of dead nodes and of earlier lives, as soon as the group can be queried.
func (g *groups) endDeadSessions(of *group.Group) {
	_ = of.Ask(func(s *queue.Set) { // a closed log has no sessions
		alive := g.alive.Load()
		if alive == nil {
			return
		}
		_, here := (*alive)[g.node]
		ends := ownerOf(of.ID) != 0 && !here // the other nodes consider this node dead, and its transient groups with it
		oldest := s.Oldest()
		for _, node := range slices.Sorted(maps.Keys(oldest)) {
			first, lives := (*alive)[node]
			outlived := g.links.Met(node, oldest[node])
			switch {
			case node == g.node:
			case !lives || ends:
				g.links.End(of.ID, &queue.Down{Node: node, Last: queue.Everything, Lost: true, Outlived: outlived})
			case oldest[node] < first:
				g.links.End(of.ID, &queue.Down{Node: node, Last: first - 1, Lost: true, Outlived: outlived})
			}
		}
	})
}

// Arrange passes the current placements of the groups to the broker. Groups that are to have a member on this node are opened if they are
// not yet, and those that this node has left are closed and removed. Calls must not be concurrent.
func (b *Broker) Arrange(groups map[uint64]Placement) error { return b.groups.copies.Arrange(groups) }

// replied handles a direct reply from another node.
func (b *Broker) replied(names []string, key, props, body []byte) {
	b.env.Load().Replies.Take(names, key, props, body)
}

// others returns the other live nodes.
func (g *groups) others() (list []uint64) {
	if alive := g.alive.Load(); alive != nil {
		for node := range *alive {
			if node != g.node {
				list = append(list, node)
			}
		}
	}
	return list
}

// leadershipChanged starts or stops the work that only a group's leader does.
func (g *groups) leadershipChanged(of *group.Group, leading bool) {
	if leading {
		g.endDeadSessions(of)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if f := g.forwarders[of.ID]; f != nil {
		f.Close()
		delete(g.forwarders, of.ID)
	}
}
