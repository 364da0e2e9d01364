// Package broker runs a Warren broker in the calling process. A [Broker] wires together the metadata, the groups of queues, and the
// listeners that accept clients.
//  1. [Start] validates the [Config], loads the metadata, opens the groups and listens.
//  2. Every accepted connection becomes a session.Session.
//  3. [Broker.Close] closes the sessions, then the groups, then the metadata.
package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/forward"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/jobs"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/management"
	"github.com/warrenmq/warren/broker/metrics"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/cluster/copies"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/meter"
	"github.com/warrenmq/warren/store/oplog"
)

// Broker is a running broker.
type Broker struct {
	config           Config
	editor           *topology.Editor
	groups           groups
	peers            *peers.Brokers              // nil: not in a cluster
	env              atomic.Pointer[session.Env] // for new connections
	registry         *session.Registry
	alarms           limits.Alarms
	rooms            diskRooms
	inMemory         *meter.Meter // what the logs in memory have taken
	budgets          limits.Budgets
	bounds           atomic.Pointer[[2]uint64] // the memory and disk limits
	running          context.Context           // cancelled when the broker stops
	stop             context.CancelFunc
	listeners        []*listen.Listener
	httpListeners    []*listen.Listener // for the HTTP API
	metricsListeners []*listen.Listener // for Prometheus
	listening        listening
	management       *management.Server
	metrics          *metrics.Server
	sessions         tasks
	closing          atomic.Bool
	failed           atomic.Bool                  // Config.Fatal has been called
	closed           chan struct{}                // closed when Close has finished
	started          atomic.Bool                  // it has started listening
	drained          atomic.Bool                  // it is standalone and in maintenance mode
	targets          atomic.Pointer[targets]      // cache for TargetSizes; nil until first used
	operators        atomic.Pointer[http.Handler] // handles requests relayed from other nodes
	lateQueues       atomic.Int64                 // queues that have ended but are still in the metadata
	removals         chan struct{}                // semaphore for the attempts to remove queues that have ended
	clockOffset      atomic.Int64                 // how far the cluster's system clocks are ahead of Config.Clock

	mu        sync.Mutex // guards what follows
	stopWatch context.CancelFunc

	accountant *accountant // nil: usage is not metered
	keys       *sealing.Keys

	resealing     resealing
	masterChanged chan struct{} // signalled when the master key may have changed
	announcer     lateAnnouncer
	ownLogger     zerolog.Logger // does not publish to the log exchange
}

// Start starts a broker. When it returns, the broker accepts connections.
func Start(ctx context.Context, config Config) (*Broker, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	b := &Broker{masterChanged: make(chan struct{}, 1), config: config, inMemory: meter.New(), registry: session.NewRegistry(config.MaxConnections)}
	b.registry.Node, b.registry.ChannelLimit = config.NodeName, config.Caps.Channels
	b.closed, b.removals = make(chan struct{}), make(chan struct{}, removalsMax)
	b.config.Fatal = func(err error) {
		b.failed.Store(true)
		config.Fatal(err)
	}
	b.running, b.stop = context.WithCancel(context.Background())
	if err := b.start(ctx); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

func (b *Broker) start(ctx context.Context) error {
	b.hook()
	c := &b.config
	if c.Meta == nil {
		c.Meta = meta.NewMemory(nil, 0)
	}
	b.groups.transient, b.groups.node, b.groups.forwarders = c.TransientGroups, c.Node, map[uint64]*forward.Forwarder{}
	b.groups.cluster, b.groups.complete = c.Cluster, make(chan struct{})
	b.groups.copies = copies.New(c.Node, c.Cluster.member(), c.places())
	b.groups.open.Store(&map[uint64]*group.Group{})
	var others topology.Others
	if c.Cluster != nil {
		others = c.Cluster.Others
	}
	editor, err := topology.Open(ctx, c.Meta, topology.Options{
		Node: c.Node, Place: b.groups.place, Copies: b.groups.copiesOf, Prepare: b.groups.prepare,
		DefaultQueueType: c.DefaultQueueType, ConsumerTimeoutMs: c.consumerTimeoutMs(), Forbidden: check.Forbidden(c.Permit),
		Shared: c.Cluster != nil, Others: others, Old: c.old, Churned: b.countQueues,
		AwaitRouted: b.awaitRouted, AwaitReplay: b.awaitReplay, RelaxedRedeclaration: c.RelaxedRedeclaration, OwnExchanges: c.announcedIn().Exchanges(),
		Newcomers: c.Newcomers, VHostLimits: c.VHostLimits, VHostPolicies: c.VHostPolicies,
		Encryption: topology.Encryption{NewKey: b.newVHostKey, Deleted: b.forgetVHostKeys, Always: c.Encryption.Always},
		VHostLimit: c.Caps.VHosts, ExchangeLimit: c.Caps.Exchanges, QueueLimit: c.Caps.Queues,
	})
	if err != nil {
		return err
	}
	b.editor = editor
	b.dropPreviousLife(ctx)
	b.openKeys()
	if err := b.account(ctx); err != nil {
		return err
	}
	editor.Listen(b.groups.follow) // first, so that a group that is led as soon as it opens misses no change
	b.groups.followed.CompareAndSwap(0, editor.Catalog().Revision)
	if err := b.startGroups(); err != nil {
		return err
	}
	editor.Listen(b.replay)
	editor.Listen(func(topology.Change) { b.groups.links.Advanced() })
	editor.Listen(b.registry.Follow)
	b.sessions.Go(b.watchStored)
	b.sessions.Go(b.watchClock)
	b.sessions.Go(func() { b.keys.Watch(b.running) })
	b.sessions.Go(b.keepWrapped)
	b.sessions.Go(b.reseal)
	if b.accountant != nil {
		b.sessions.Go(b.accountant.run)
	}
	b.sessions.Go(func() { editor.DeletePending(b.running) })
	if err := b.bootstrap(ctx); err != nil {
		return fmt.Errorf("making the first vhost and user: %w", err)
	}
	if err := editor.EnsureOwnExchanges(ctx); err != nil {
		return fmt.Errorf("making the exchanges for events: %w", err)
	}
	b.watch(c.MemoryLimit, c.DiskFreeLimit)
	b.makeHTTP()
	b.nameCluster(ctx)
	if err := b.importDefinitions(ctx); err != nil {
		return err
	}
	b.makeEventVHost(ctx)
	return b.serveAll(ctx)
}

// bootstrap creates the initial vhost and user of an empty broker. The password is hashed only in that case, because hashing is slow.
func (b *Broker) bootstrap(ctx context.Context) error {
	c := &b.config
	if c.WithoutDefaults || !b.editor.Catalog().Empty() {
		return nil
	}
	if err := c.hashDefaultPassword(); err != nil {
		return err
	}
	return b.editor.Bootstrap(ctx, c.Defaults)
}

// nameCluster replaces a stored name of the cluster if Config.RenameCluster says so. The broker can do without that.
func (b *Broker) nameCluster(ctx context.Context) {
	name := b.config.ClusterName
	if !b.config.RenameCluster || b.editor.Catalog().ClusterName(name) == name {
		return
	}
	if _, err := b.editor.PutGlobal(ctx, topology.ClusterNameParameter, name); err != nil {
		b.config.Logger.Warn().Err(err).Msg("the cluster keeps its stored name")
	}
}

// watch starts the monitor that raises and clears alarms, replacing the previous one and its limits.
func (b *Broker) watch(memory, disk uint64) {
	c := &b.config
	b.bounds.Store(&[2]uint64{memory, disk})
	b.budgets.Resize(memory)
	auth.LimitHashes(memory)
	ctx, stop := context.WithCancel(b.running)
	ended := make(chan struct{})
	b.mu.Lock()
	stopLast := b.stopWatch
	b.stopWatch = func() { stop(); <-ended }
	b.mu.Unlock()
	if stopLast != nil { // the old monitor must not apply the old limits again
		stopLast()
	}
	b.rooms.own.Store(anyRoom) // until it is measured
	monitor := &limits.Monitor{
		Alarms: &b.alarms, Memory: limits.ResidentMemory, MemoryLimit: memory, Relieve: debug.FreeOSMemory, Spare: limits.Heap, DiskLimit: disk,
		MemoryFilling: b.inMemory.Stepped(), DiskFree: b.checkDisk, DiskKept: b.diskKept, Logger: *c.Logger,
	}
	if log, can := c.Log.(interface{ FreeSpace() }); can {
		monitor.FreeDisk = log.FreeSpace
	}
	if log, can := c.Log.(interface{ Filling() <-chan struct{} }); can {
		monitor.DiskFilling = log.Filling()
	}
	if log, can := c.Log.(interface{ FreeMemory() }); can {
		monitor.FreeMemory = log.FreeMemory
	}
	if disk > 0 {
		monitor.DiskLimit = max(disk, c.DiskReserve)
	}
	if memory == 0 {
		b.alarms.Set(limits.Memory, false)
	}
	if disk == 0 {
		b.alarms.Set(limits.Disk, false)
	}
	if stopLast != nil { // a changed limit takes effect immediately
		monitor.Check()
	}
	if memory == 0 && disk == 0 {
		close(ended)
		return
	}
	b.sessions.Go(func() { defer close(ended); monitor.Run(ctx) })
}

// limits returns the limits in force.
func (b *Broker) limits() (memory, disk uint64) {
	now := b.bounds.Load()
	return now[0], now[1]
}

func (b *Broker) startGroups() error {
	c := &b.config
	inboxes := group.NewInboxes(c.Node)
	b.registry.Rates.Logger = c.area("connection")
	inboxes.Deliveries = &b.budgets.Deliveries
	first := c.FirstSession
	if c.Cluster != nil {
		first = c.Cluster.FirstSession
	}
	if first == 0 {
		first = SessionsOf(c.Clock())
	}
	numbers := &atomic.Uint64{}
	numbers.Store(first)
	authority := &auth.Authority{
		Catalog: b.editor.Catalog, Anonymous: c.Anonymous, AnonymousPassword: c.AnonymousPassword, Allowed: c.Mechanisms, Audit: c.Audit,
		Logger: c.area("user"), Chain: c.Logins.Chain, WebChain: c.Logins.WebChain, Remember: c.Logins.Remember,
		CertificateName: c.Logins.CertificateName, WithoutBasic: c.Logins.WithoutBasic, Validate: c.Logins.Validate, Opened: c.Logins.Opened,
		WebCertificate: c.Logins.WebCertificate, CatchUp: b.editor.CatchUp,
		Patience: c.Session.HandshakeTimeout * 4 / 5, // so that the client still receives the answer
	}
	authority.SetLoopbackOnly(c.LoopbackOnly)
	authority.SetLimits(c.LoginLimits)
	authority.SetAlgorithm(c.PasswordHash)
	env := &session.Env{
		Settings: c.Session, Node: c.Node, Editor: b.editor, Groups: &b.groups, Inboxes: inboxes, Registry: b.registry, Alarms: &b.alarms, Budgets: &b.budgets, Replies: session.NewReplies(c.Node),
		Logger: c.area("connection"), Channels: c.area("channel"), Logins: c.area("user"), Numbers: numbers, Authority: authority, Nack: c.Nack,
		Keys: b.keys, Tracer: c.Tracer, MayRoute: c.mayRoute(), Abandoned: c.abandoned,
		Unread: listen.Unread, Heard: listen.Heard, QuickAck: listen.QuickAck,
		Replicated: c.Cluster != nil, Old: c.old,
	}
	env.GlobalQoS = !b.editor.Forbidden["global_qos"]
	if b.accountant != nil {
		env.Usage = &b.accountant.tally
	}
	env.Events = b.announce(inboxes, numbers.Add(2))
	b.alarms.Changed = b.tellAlarm
	b.env.Store(env)
	b.groups.env = &forward.Env{
		Catalog: b.editor.Catalog, Groups: &b.groups, Inboxes: inboxes, Clock: c.systemTime, Logger: c.area("queue"),
		Keys: b.keys, Reply: env.Replies.Reply, DiskRoom: b.roomForLetters, UseDisk: b.rooms.use,
	}
	if c.Cluster != nil && c.Cluster.Picture != nil {
		b.groups.env.MayRoute = c.Cluster.Picture.Holds
	}
	b.groups.workers = jobs.New(&jobs.Env{Catalog: b.editor.Catalog, Clock: c.Clock, Keys: b.keys, Rates: &b.registry.Rates, MayRoute: b.groups.env.MayRoute, Logger: c.area("queue")})
	direct := oplog.DirectHost{Clock: c.Clock, Taken: b.inMemory}
	durable := cmp.Or[oplog.Host](c.Log, direct)
	var delivered func()
	if c.Delivered != nil {
		delivered = sync.OnceFunc(c.Delivered)
	}
	b.connect(inboxes, first)
	var caughtUp, fence func(done func())
	if c.Cluster != nil {
		caughtUp, fence = c.Cluster.CaughtUp, c.Cluster.Fence
		env.Replies.Send, env.Replies.Ask = b.peers.Reply, b.waits
		env.Replies.Old = env.Old
		b.editor.Listen(env.DropOwnerless)
		b.watchOrphans()
		stirred := b.registry.Share(b.config.Cluster.FirstSession, b.peers.TellCounts)
		b.sessions.Go(func() { b.tellTallies(stirred) })
		b.sessions.Go(b.exchangeShares)
	}
	return b.groups.begin(openParams{durable: durable, direct: direct, inboxes: inboxes, logger: c.area("queue"), hooks: group.Hooks{
		Catalog: b.editor.Catalog, CaughtUp: caughtUp, Fence: fence, Fatal: c.Fatal, QueueGone: b.queueGone, FirstSession: first,
		DeadLetters: b.groups.deadLetters, Work: b.groups.workers.Wake, Delivered: delivered, Upgrade: c.Upgrade, Metered: c.Usage.On,
		Serving: func() bool { return b.started.Load() && !b.closing.Load() }, Deaths: &b.registry.Board.Flow.Deaths, TrueTime: b.trueTime,
	}})
}

// SessionsOf returns the first session number for a life (one run of a node's process) that begins at nowMs, in Unix milliseconds. The
// sessions of earlier lives have lower numbers.
func SessionsOf(nowMs int64) uint64 { return uint64(nowMs) << 20 }

// Raise switches the groups that this node leads to the current format. Call it after the format has been raised.
func (b *Broker) Raise() {
	for _, g := range *b.groups.open.Load() { // a new leader has read the format before it is listed as one
		g.Raise()
	}
}

// AwaitApplied waits until the queues of a standalone broker have applied all commands submitted so far. Call it before advancing a manual
// clock: a command is timestamped when it reaches the log, which may be after the client was answered.
func (b *Broker) AwaitApplied(ctx context.Context) error {
	return b.orClosed(b.groups.awaitApplied(ctx, b.closed))
}

// Tick makes all groups read the clock. It is for manual clocks: whatever is due is done before any later command.
func (b *Broker) Tick() {
	for _, opened := range *b.groups.open.Load() {
		opened.Tick()
	}
}

// Alarms returns the broker's alarms. Raising one blocks publishers.
func (b *Broker) Alarms() *limits.Alarms { return &b.alarms }

// Reload applies the fields of c that a running broker can change: Session (for new connections), LoopbackOnly, LoginLimits, PasswordHash,
// MemoryLimit and DiskFreeLimit. Other fields are ignored. If the master key of Encryption has changed, the vhost keys are rewrapped with
// the new one.
func (b *Broker) Reload(c Config) error {
	if err := c.Validate(); err != nil {
		return err
	}
	env := *b.env.Load()
	globalQoS := env.GlobalQoS
	env.Settings = c.Session
	env.GlobalQoS, env.ClusterName = globalQoS, b.config.ClusterName
	env.Authority.SetLoopbackOnly(c.LoopbackOnly)
	env.Authority.SetLimits(c.LoginLimits)
	env.Authority.SetAlgorithm(c.PasswordHash)
	b.env.Store(&env)
	b.watch(c.MemoryLimit, c.DiskFreeLimit)
	select {
	case b.masterChanged <- struct{}{}:
	default: // a check is already pending
	}
	return nil
}

// closeTime is how long sessions have to close gracefully.
const closeTime = 5 * time.Second

// Close stops the broker. Clients receive connection.close, and accepted messages are flushed. Further calls wait for the first,
// unless Config.Fatal has been called: it may be the caller, on a goroutine that the first waits for.
func (b *Broker) Close() error {
	if !b.beginClosing() {
		if !b.failed.Load() {
			<-b.closed
		}
		return nil
	}
	defer close(b.closed)
	if b.metrics != nil {
		_ = b.metrics.Close()
	}
	if b.management != nil {
		_ = b.management.Close()
	}
	b.registry.Close(shutdown())
	b.waitForSessions()
	if c := b.config.Cluster; c != nil && c.Dismissed != nil {
		c.Dismissed()
	}
	if env := b.env.Load(); env != nil { // otherwise the start failed before the groups were opened
		if b.accountant != nil {
			b.accountant.finish()
		}
		env.Authority.Close()
	}
	b.announcer.announcer.Load().Close()
	err := b.groups.close()
	if b.config.Meta != nil {
		err = errors.Join(err, b.config.Meta.Close())
	}
	return err
}

func (b *Broker) waitForSessions() {
	done := b.sessions.Idle()
	select {
	case <-done:
		return
	case <-time.After(closeTime):
	}
	b.registry.Abort()
	b.listening.turn.Lock()
	b.endLingering()
	b.listening.turn.Unlock()
	select {
	case <-done:
	case <-time.After(closeTime):
		b.config.Logger.Warn().Msg("some connections did not end in time")
	}
}

// await waits for due, and returns false if the broker stops first.
func (b *Broker) await(due <-chan time.Time) bool {
	select {
	case <-due:
		return true
	case <-b.running.Done():
		return false
	}
}

func bug(format string, values ...any) { panic("broker: " + fmt.Sprintf(format, values...)) }
