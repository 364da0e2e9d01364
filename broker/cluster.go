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
	"github.com/warrenmq/warren/store/oplog"
)

// Cluster is what a broker needs of the cluster it belongs to. Its functions must not block.
type Cluster struct {
	// Peers carries what brokers say to each other; what comes from another node goes to Broker.Receive.
	Peers peers.Carrier
	// Groups are the groups for durable queues, and where they are. Broker.Arrange changes them.
	Groups map[uint64]Placement
	// Member is what the copies of groups need of this node.
	Member copies.Member
	// Release asks a group that is led here to do without a member whose copy is damaged; see raftlog.Host.Release.
	Release func(group, node, term uint64, closed bool, done func(free bool))
	// These are a Member function by function, for programs that have none.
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
	// FirstSession is lower than the number of any session of this life of the node, and higher than all before.
	FirstSession uint64
	// Leader returns the node that is said to lead a group, 0 if nobody knows.
	Leader func(group uint64) uint64
	// Reachable reports whether this node has a connection to another. Nil: to all that live.
	Reachable func(node uint64) bool
	// Aside carries questions and answers beside Peers, so that nothing waits behind them; they go to Broker.Receive too.
	Aside peers.Carrier
	// Size returns the size of the groups for queues that are to lie on so many nodes; 0: it was not said on how many.
	Size func(copies int64) int
	// Want has groups of a size made, waits until there is one, and gives all groups.
	Want func(ctx context.Context, size int) (map[uint64]Placement, error)
	// Patience is how long a group may have no leader until what is new for its queues is refused. Default 10 s, at least 3:
	// an ordinary change of leader takes less than 2.
	Patience time.Duration
	// Backlog is how many bytes may wait on this node for one group. Default 64 MiB, at least 1.
	Backlog int
	// Picture tells whether this node may route by its metadata. Nil: it always may.
	Picture Picture
	// Others are the nodes that change the metadata, too. Nil: nobody waits for them.
	Others topology.Others
	// CaughtUp calls done, once, as soon as this node has all metadata that there were when it was called. Nil: it always has.
	CaughtUp func(done func())
	// Nodes is what the API is told of the cluster. The broker itself adds how it asks, and who leads.
	Nodes cluster.Cluster
}

// Picture is the node's picture of the metadata: whether somebody may have been told of something that it lacks.
type Picture interface {
	// Holds reports whether the node may route by it now.
	Holds() bool
	// Wait waits until it may. It gives false once the node could not for as long as patience, or when stop is closed.
	Wait(stop <-chan struct{}, patience time.Duration) bool
}

// Placement is where a group is.
type Placement = copies.Place

// mayRoute is how sessions ask for the Picture; nil if there is none.
func (c *Config) mayRoute() func(stop <-chan struct{}) bool {
	if c.Cluster == nil || c.Cluster.Picture == nil {
		return nil
	}
	picture, patience := c.Cluster.Picture, cmp.Or(c.Cluster.Patience, link.DefaultPatience)
	return func(stop <-chan struct{}) bool { return picture.Holds() || picture.Wait(stop, patience) }
}

// nodes is the cluster as the API sees it.
func (b *Broker) nodes() *cluster.Cluster {
	links := b.groups.links
	if b.peers == nil {
		alone := cluster.Alone(b.config.NodeName, b.config.Node)
		known := alone.Nodes
		alone.Drain = b.maintain
		alone.Nodes = func() []cluster.Node {
			list := known()
			list[0].Drained = b.drained.Load()
			return list
		}
		return alone
	}
	nodes := b.config.Cluster.Nodes
	nodes.Self, nodes.Members, nodes.Leader = b.config.Node, b.groups.membersOf, links.LeaderOf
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

// targets are what the quorum queues of a Catalog are to grow to, by their groups.
type targets struct {
	revision int64
	copies   map[uint64]int64
}

// TargetSizes gives, for each group with quorum queues, how many members the policies in force ask for; least if that is more.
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

// places is where the groups are that the broker begins with.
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

// Bounds of what a Cluster may say.
const (
	patienceLeast = 3 * time.Second
	backlogLeast  = 1 << 20
)

// validate fills in defaults and refuses what cannot be.
func (c *Cluster) validate() error {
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

// membersOf returns the nodes that hold a group. One for queues that do not last is on the node in its number.
func (g *groups) membersOf(id uint64) []uint64 {
	if owner := ownerOf(id); owner != 0 {
		return []uint64{owner}
	}
	return g.copies.Layout().Of(id).Members
}

// ownerOf returns the node that a group lives and dies with, 0 if there is none.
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

// connect makes the way to all groups, and to the other brokers if there are any.
func (b *Broker) connect(inboxes *group.Inboxes, first uint64) {
	env := link.Env{
		Node: b.config.Node, First: first, Inboxes: inboxes, Local: b.groups.at, Damage: b.groups.copies.Refuses, Members: b.groups.membersOf, Leader: ownerOf,
		Revision: b.groups.followed.Load, Newest: func() int64 { return b.editor.Catalog().Newest },
		Upgrade: b.config.Upgrade, Describe: b.describe, Owner: ownerOf, Leads: b.groups.led, Logger: b.config.area("queue"),
	}
	if c := b.config.Cluster; c != nil {
		b.peers = peers.New(peers.Env{
			Node: b.config.Node, Lane: c.Peers, Aside: c.Aside, Nodes: b.groups.others, Answers: b.answers(), Alarms: b.alarms.Bits, Alarmed: b.alarms.Other,
			Counts: b.registry.Counts, Told: b.registry.Told, Replied: b.replied, Upgrade: b.config.Upgrade, Logger: b.config.area("queue"),
		})
		env.Brokers, env.Patience, env.Backlog = b.peers, c.Patience, c.Backlog
		member := c.member()
		env.Era = func(id uint64) (known, here uint64) { return b.groups.copies.Layout().Of(id).Era, member.Era(id) }
		env.Leader = func(id uint64) uint64 { return cmp.Or(ownerOf(id), c.Leader(id)) }
	}
	b.groups.links = link.New(env)
}

// tallyPause is how long a node rests after it has told the others how many connections and channels it has.
const tallyPause = 50 * time.Millisecond

// tellTallies tells the other nodes how many connections and channels there are here, whenever that changes.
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

// exchangeShares moves the limits of rates to the nodes where clients are. Until all nodes know of that, each has the limits for itself.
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

// Receive takes what another node's broker has given to its Cluster.Peers.
func (b *Broker) Receive(from uint64, data []byte) { b.peers.Receive(from, data) }

// Found tells that a node can be reached, perhaps again.
func (b *Broker) Found(node uint64) { b.groups.links.Found(node) }

// Lost tells that what was sent to a node may not have arrived.
func (b *Broker) Lost(node uint64) {
	b.groups.noteLoss(node)
	b.groups.links.Lost(node)
}

// Alive tells which nodes live, and the lowest number of a session of each one's life. What older sessions hold in the
// groups that are led here goes back.
func (b *Broker) Alive(nodes map[uint64]uint64) {
	here := func(nodes map[uint64]uint64) bool { _, lives := nodes[b.config.Node]; return lives }
	if before := b.groups.alive.Swap(&nodes); before != nil && here(*before) && !here(nodes) {
		b.registry.Each((*session.Session).LoseExclusive)
	}
	b.groups.links.Lives(nodes)
	b.registry.Alive(nodes)
	b.alarms.Keep(func(node uint64) bool { _, lives := nodes[node]; return lives })
	for _, g := range b.groups.list() {
		b.groups.bury(g)
	}
}

// belongs reports whether a node is one of the cluster, alive or not.
func (b *Broker) belongs(node uint64) bool {
	return slices.ContainsFunc(b.nodes().Nodes(), func(n cluster.Node) bool { return n.ID == node })
}

// bury ends the sessions of nodes that do not live, and of lives before, as soon as the group can be asked.
func (g *groups) bury(of *group.Group) {
	_ = of.Ask(func(s *queue.Set) { // a closed log has no sessions
		alive := g.alive.Load()
		if alive == nil {
			return
		}
		_, here := (*alive)[g.node]
		ends := ownerOf(of.ID) != 0 && !here // the others have taken this node for gone, and its own groups with it
		var b queue.Batch
		oldest := s.Oldest()
		for _, node := range slices.Sorted(maps.Keys(oldest)) {
			first, lives := (*alive)[node]
			outlived := g.links.Met(node, oldest[node])
			switch {
			case node == g.node:
			case !lives || ends:
				b.Add(&queue.Down{Node: node, Last: queue.Everything, Lost: true, Outlived: outlived})
			case oldest[node] < first:
				b.Add(&queue.Down{Node: node, Last: first - 1, Lost: true, Outlived: outlived})
			}
		}
		if b.Len() == 0 {
			return
		}
		if err := of.Propose(oplog.Batch{Data: b.Bytes()}); err != nil {
			g.start.logger.Debug().Err(err).Uint64("group", of.ID).Msg("the sessions of a node that is gone are left to the next leader")
		}
	})
}

// Arrange tells which nodes hold which groups now. Groups that are to have a member here and have none are opened, those
// that this node has left are closed and removed. Calls come one after another.
func (b *Broker) Arrange(groups map[uint64]Placement) error { return b.groups.copies.Arrange(groups) }

// replied takes a direct reply from another node.
func (b *Broker) replied(name, props, body []byte) { b.env.Load().Replies.Take(name, props, body) }

// others returns the other nodes that live.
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

// led begins or ends what a group does only where it is led.
func (g *groups) led(of *group.Group, leading bool) {
	if leading {
		g.bury(of)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if f := g.forwarders[of.ID]; f != nil {
		f.Close()
		delete(g.forwarders, of.ID)
	}
}
