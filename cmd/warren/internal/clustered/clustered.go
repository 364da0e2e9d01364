// Package clustered owns what makes a broker a node of a cluster: it wires together the packages under cluster.
//
//  1. Open determines the node's identity, joins the cluster in etcd, listens for other nodes, and opens the logs of groups.
//  2. Configure fills a broker's Config with all that; Serve connects the running broker, and keeps its groups as they are placed.
//  3. Rest stops changes of placement; then the broker is closed, then Close leaves, then the store is closed.
package clustered

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/usage"
	"github.com/warrenmq/warren/cluster/detour"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/placement"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/cluster/transport"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// Options configure a Node.
type Options struct {
	Dir       string   // data directory
	Name      string   // of the node
	Zone      string   // its failure domain
	Leads     bool     // groups are led in its zone whenever possible
	Frontend  bool     // it holds no groups
	Listen    string   // for other nodes
	Advertise string   // where other nodes reach it. Default: where it listens
	Endpoints []string // of etcd
	Prefix    string   // of all keys in etcd
	// Embed is a member of etcd in this process; nil: there is none.
	Embed *etcdmeta.EmbedOptions
	// Grow are the URLs of an etcd that the member joins, if it has no data yet.
	Grow []string
	TLS  *tls.Config // nil: unencrypted
	// EtcdTLS, EtcdUser and EtcdPassword are used to connect to an external etcd.
	EtcdTLS                *tls.Config
	EtcdUser, EtcdPassword string
	// Vacate, if not nil, is called just before the node listens on Listen.
	Vacate func()
	// Doors serve connections to Listen that are not for messages.
	Doors func(*Node) map[string]transport.Door
	// Size is how many members groups have for queues that specify none. Default placement.DefaultSize.
	Size int
	// Reconciles lets groups grow to the size that later policies of their quorum queues specify, and to at least Target members.
	Reconciles bool
	Target     int
	// Backlog is how many bytes may wait on this node for one group. Those of several groups may be sent to one leader at the same time.
	Backlog int
	// ForgetAfter is how long a frontend without data may be down before it is forgotten; 0: for ever.
	ForgetAfter time.Duration
	// Lease is how long a silent node counts as alive. Default etcdmeta.DefaultTTL.
	Lease time.Duration
	Logs  raftlog.Options // except for the fields that Node sets
	Life  uint64          // number of the first session of this life of the node: it rises from life to life
	// Stuck returns why damage cannot be removed from the disk. Anew is called when the node has given up its groups because of that, and
	// when it must be restarted with its directory: etcdmeta.ErrSetBack, ErrRejoin.
	Stuck func() error
	Anew  func(why error)
	// Directory is the node's data directory.
	Directory Directory
	// AtOnce finalises an upgrade as soon as all nodes know the newest format.
	AtOnce bool
	// Local is the metadata of a former single broker, empty if there was none.
	Local  meta.Store
	Logger zerolog.Logger
}

// Node is this process in its cluster.
type Node struct {
	Options
	Self      membership.Node
	etcd      *etcdmeta.Embedded
	learner   bool // its member of etcd started as a learner
	client    *clientv3.Client
	metadata  *spread
	registry  *membership.Registry
	nodesPart *etcdmeta.Store // what registry reads and writes; it has a watch of its own
	network   *transport.Transport
	bound     net.Addr // where it listens for other nodes
	host      *raftlog.Host
	broker    atomic.Pointer[broker.Broker]
	living    *liveness
	upgrade   upgrade
	current   *current
	ways      *detour.Ways
	again     chan struct{} // capacity 1: wakes the controller
	arranged  arranged

	witness  atomic.Pointer[meta.KV] // nil: it has not joined
	unbroken context.Context         // ends when etcd is found to be set back
	breakOff context.CancelCauseFunc

	stop      context.CancelFunc
	rested    bool
	givingWay atomic.Bool // the drained state is being recorded
	runs      sync.WaitGroup
	undo      []func() error
}

// Open joins the cluster. ctx bounds the opening.
func Open(ctx context.Context, o Options) (*Node, error) {
	n := newNode(o)
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func newNode(o Options) *Node {
	n := &Node{Options: o, again: make(chan struct{}, 1)}
	n.upgrade.node = n
	n.unbroken, n.breakOff = context.WithCancelCause(context.Background())
	n.ways = newWays(n)
	return n
}

func (n *Node) open(ctx context.Context) error {
	if err := n.findListed(ctx); err != nil {
		return err
	}
	uuid, err := n.identify(ctx)
	if err != nil {
		return err
	}
	if err := n.checkMember(ctx); err != nil {
		return err
	}
	if err := n.openEtcd(ctx); err != nil {
		return err
	}
	if v := n.registry.View().Format; v > format.Newest {
		return fmt.Errorf("the cluster has gone over to format %d, and this node knows formats up to %d: it takes %s", v, format.Newest, format.Needs(v))
	}
	n.endLeftovers(ctx, uuid)
	if n.Vacate != nil {
		n.Vacate()
	}
	l, err := net.Listen("tcp", n.Listen)
	if err != nil {
		return fmt.Errorf("listening for other nodes: %w", err)
	}
	if n.bound = l.Addr(); n.Advertise == "" {
		n.Advertise = n.defaultAddress(n.bound.String())
	}
	if err := n.checkReachable(uuid); err != nil {
		return errors.Join(err, l.Close())
	}
	if err := n.register(ctx, uuid); err != nil {
		return errors.Join(err, l.Close())
	}
	n.living = newLiveness(n.Self.ID)
	network := transport.Options{Node: n.Self.ID, Cluster: n.Prefix, Identity: uuid, Handler: handler{n}, TLS: n.TLS, Connect: n.connect, LaneBytes: 4 * n.Backlog, Logger: n.Logger}
	if n.Doors != nil {
		network.Doors = n.Doors(n)
	}
	n.network = transport.New(network)
	n.current = newCurrent(n)
	logs := n.Logs
	logs.Node, logs.Network, logs.Forgot = n.Self.ID, raft{n.network}, n.forgot
	logs.Serving = func() bool { return n.broker.Load() != nil }
	n.host = raftlog.NewHost(logs)
	n.undo = append(n.undo, n.host.Close, func() error { n.network.Close(); return nil })
	n.network.Require(n.registry.View().Format)
	n.network.Listen(sparing(l.(*net.TCPListener)))
	n.ways.Help(helpers{n})
	n.registry.Listen(n.applyView)
	return n.control(ctx)
}

// enter makes the node a member of the cluster, unless its directory is refused.
func (n *Node) enter(ctx context.Context, uuid string) error {
	if err := n.checkEtcd(ctx, uuid); err != nil {
		return err
	}
	begins, brings, err := n.adopt(ctx, uuid)
	if err != nil {
		return err
	}
	if err := n.checkCopy(uuid); err != nil {
		return err
	}
	if err := n.Directory.KeepLife(); err != nil {
		return err
	}
	if err := n.readdress(ctx); err != nil { // first: with the directory of another node, join would replace that one
		return err
	}
	if err := n.checkNamesake(ctx, uuid); err != nil {
		return err
	}
	n.Self, err = n.join(ctx, membership.Node{
		UUID: uuid, Name: n.Name, Address: n.Advertise, Zone: n.Zone, Leads: n.Leads, Backend: !n.Frontend, Life: n.Life, Protocol: transport.Protocol(),
		Knows: format.Newest, Member: n.ownMember(), Begins: begins, Brings: brings,
	})
	if err != nil {
		return fmt.Errorf("joining the cluster: %w", err)
	}
	if err := n.keepWitness(); err != nil {
		return err
	}
	if err := n.vote(ctx); err != nil {
		return err
	}
	if n.registry.View().Drained[n.Self.ID] { // it was drained before its restart
		if err := n.retryEtcd(ctx, func() error { return n.registry.Drain(ctx, n.Self.ID, false) }); err != nil {
			return fmt.Errorf("ending maintenance mode: %w", err)
		}
	}
	return nil
}

// finaliseTime bounds switching to the newest format.
const finaliseTime = 30 * time.Second

// joinLeases is how many lease periods a node waits for another with its name to disappear: a dead one does after one.
const joinLeases = 3

// join registers the node in the cluster.
func (n *Node) join(ctx context.Context, self membership.Node) (membership.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, joinLeases*cmp.Or(n.Lease, etcdmeta.DefaultTTL))
	defer cancel()
	err := n.retryEtcd(ctx, func() (err error) {
		self, err = n.registry.Join(ctx, self)
		return err
	})
	return self, err
}

func (n *Node) openPart(ctx context.Context, part string, leaseOf *etcdmeta.Store) (*etcdmeta.Store, error) {
	o := etcdmeta.Options{
		Client: n.client, Prefix: n.Prefix + part, TTL: n.Lease, LeaseOf: leaseOf, SetBack: n.setBack, Witness: n.witness.Load, Members: n.etcdMembers,
		NodesExpire: n.nodesExpire, Logger: n.Logger,
	}
	if part != membersPart {
		o.Bulky = usage.Section
	}
	if n.Embed != nil {
		o.Embedded, o.MaxOps, o.MaxBytes = true, etcdmeta.EmbeddedMaxOps, etcdmeta.EmbeddedMaxBytes
	}
	var s *etcdmeta.Store
	err := n.retryEtcd(ctx, func() (err error) {
		o.OpenTimeout = min(max(2*o.OpenTimeout, openLeast), openMost)
		o.LoadTimeout = min(max(4*o.LoadTimeout, openLeast), loadMost)
		s, err = etcdmeta.Open(ctx, o)
		return err
	})
	return s, err
}

// Bounds of the timeout for opening, which grows with each attempt in case etcd is slow.
const (
	openLeast = 4 * time.Second
	openMost  = 16 * time.Second
	loadMost  = 4 * time.Minute // the metadata may be large, and the link slow
)

// retryEtcd calls do, and retries while etcd does not answer, until ctx ends.
func (n *Node) retryEtcd(ctx context.Context, do func() error) error {
	var said string // the error that was logged last, at saidAt
	var saidAt time.Time
	for {
		err := do()
		switch {
		case errors.Is(err, etcdmeta.ErrOutvoted) && n.Embed != nil:
			return fmt.Errorf("%s: %w. Run rabbitmqctl forget_cluster_node %s on another node, and start this one again", n.Embed.Dir, err, n.Name)
		case ctx.Err() != nil:
			return err
		case !errors.Is(err, etcdmeta.ErrDiffers) && !etcdmeta.Away(err):
			return n.advise(err)
		case err.Error() != said || time.Since(saidAt) >= repeatPause:
			said, saidAt = err.Error(), time.Now()
			n.logWait(ctx, err)
		}
		select {
		case <-time.After(waitPause):
		case <-ctx.Done():
			return err
		}
	}
}

// waitPause is the pause between retries: an etcd that is starting may refuse immediately.
const waitPause = 200 * time.Millisecond

// control starts the placement controller and the node's other background tasks, and waits until there are groups.
func (n *Node) control(ctx context.Context) error {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	n.stop = stop
	c := &placement.Controller{Registry: n.registry, Self: n.Self, Host: n.host, Wishes: n.wishes, Logger: n.Logger, Arrange: n.arrange, Forgotten: n.forgotten, Again: n.again}
	some := make(chan struct{})
	var once sync.Once
	n.registry.Listen(func(v *membership.View) {
		if len(v.Groups) > 0 && v.Lives[n.Self.ID] == n.Self.Life {
			once.Do(func() { close(some) })
		}
	})
	n.current.start(ctx)
	n.undo = append(n.undo, n.current.close)
	n.runs.Go(func() { c.Run(running) })
	n.runs.Go(func() { n.keepMarks(running) })
	n.runs.Go(func() { n.watchLeases(running) })
	n.runs.Go(func() { n.chooseMember(running) })
	n.runs.Go(func() { n.watchFrontends(running) })
	if n.AtOnce {
		n.runs.Go(func() { n.upgrade.finaliseWhenKnown(running) })
	}
	if !n.Self.Backend {
		late := time.AfterFunc(openLeast, func() { n.Logger.Warn().Msg("this frontend starts only once a node that holds queues has joined") })
		defer late.Stop()
	}
	select {
	case <-some:
		return nil
	case <-n.unbroken.Done():
		return context.Cause(n.unbroken)
	case <-ctx.Done():
		return fmt.Errorf("waiting for the cluster's groups: %w", ctx.Err())
	}
}

// applyView connects to the nodes of a view, and passes the view on to those that track liveness, rights and the format.
func (n *Node) applyView(v *membership.View) {
	for id, node := range v.Nodes {
		if id != n.Self.ID {
			n.network.Peer(id, node.UUID, node.Address)
			n.network.Absent(id, v.Departed(id))
		}
	}
	n.network.Keep(func(node uint64) bool {
		_, belongs := v.Nodes[node]
		return belongs
	})
	n.current.view(v)
	n.living.seen(v)
	n.upgrade.Raised(v.Format)
}

// arrange tells the broker where groups are.
func (n *Node) arrange(v *membership.View) {
	b := n.broker.Load()
	if b == nil {
		return
	}
	if err := b.Arrange(layout(v)); err != nil {
		n.Logger.Error().Err(err).Msg("a group cannot be opened or closed")
	}
	n.arranged.set(v) // past eras have ended in any case
}

func layout(v *membership.View) map[uint64]broker.Placement {
	groups := map[uint64]broker.Placement{}
	for id, g := range v.Groups {
		groups[id] = broker.Placement{Members: g.Members, First: g.First, From: g.From, Former: g.Former, Size: g.Size, Era: g.Era, Kept: g.Kept, Reserve: g.Reserve}
	}
	return groups
}

// Configure fills in the cluster's part of a Config.
func (n *Node) Configure(c *broker.Config) {
	c.Node, c.Meta, c.Log, c.Upgrade = n.Self.ID, n.metadata, n.host, &n.upgrade
	if c.ClusterName == c.NodeName { // no name is configured
		c.ClusterName = first(n.registry.View())
	}
	v := n.registry.View()
	n.arranged.set(v) // the broker opens these groups before it takes a message
	c.Cluster = &broker.Cluster{
		Peers: lane{n.network, transport.Calls}, Aside: lane{n.network, transport.Asks}, Nodes: n.clusterAPI(), Groups: layout(v), FirstSession: n.Self.Life,
		Size: n.size, Want: n.want, Picture: n.current, Others: n.metadata, CaughtUp: n.current.behind.add, Fence: n.current.unfenced.add,
		Member: member{n.host, n}, Release: n.host.Release,
		Leader: func(group uint64) uint64 { _, _, leader := n.host.Members(group); return leader }, Reachable: n.living.reachable,
		Dismissed: n.current.stop,
	}
}

// first returns the name of the oldest node, which is the cluster's default name.
func first(v *membership.View) string {
	return v.Nodes[slices.Min(slices.Collect(maps.Keys(v.Nodes)))].Name
}

// size returns the group size for queues that are to have this many copies; 0: as many as the settings say.
func (n *Node) size(copies int64) int {
	return placement.Round(int(min(cmp.Or(copies, int64(n.Size), placement.DefaultSize), placement.MaxSize)))
}

// want requests groups of a size, and waits for the first.
func (n *Node) want(ctx context.Context, size int) (map[uint64]broker.Placement, error) {
	if err := n.registry.Want(ctx, size); err != nil {
		return nil, fmt.Errorf("requesting groups of size %d: %w", size, err)
	}
	v, err := n.registry.Await(ctx, func(v *membership.View) bool {
		for _, g := range v.Groups {
			if g.Size == size {
				return true
			}
		}
		return false
	})
	if err != nil {
		return nil, fmt.Errorf("there is no group of size %d yet: it needs that many running nodes, or all nodes of a smaller cluster, and an elected controller", size)
	}
	return layout(v), nil
}

// Host returns the host of the logs of the node's groups.
func (n *Node) Host() *raftlog.Host { return n.host }

// Serve connects the broker, which must be running.
func (n *Node) Serve(b *broker.Broker) {
	n.broker.Store(b)
	n.living.serve(b)
	n.wakeController() // groups may have been placed here since Configure
	b.Raise()          // and the upgrade may have been finalised
	for id := range n.registry.View().Nodes {
		if id != n.Self.ID {
			b.Found(id)
		}
	}
}

// Rest stops opening and closing groups, and hands over this node's leaderships: the broker is about to be closed.
func (n *Node) Rest() error {
	if n.stop != nil {
		n.stop()
	}
	n.runs.Wait()
	if n.broker.Load() != nil && !n.rested {
		n.rested = true
		n.leave()
	}
	return nil
}

// Close leaves the cluster until the next start.
func (n *Node) Close() (err error) {
	n.broker.Store(nil)
	if n.living != nil {
		n.living.serve(nil)
	}
	err = n.Rest()
	for _, undo := range slices.Backward(n.undo) {
		err = errors.Join(err, undo())
	}
	n.undo = nil
	return errors.Join(err, n.noteSetBack())
}
