package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/link"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/management"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/metrics"
	"github.com/warrenmq/warren/broker/session"
)

// makeHTTP creates the HTTP API, without listening yet.
func (b *Broker) makeHTTP() {
	c := &b.config
	b.management = management.New(management.Options{
		Rules: c.ManagementRules, PathPrefix: c.ManagementPrefix, Budgets: &b.budgets, Abandoned: c.abandoned,
		Broker: cluster.Broker{
			Editor: b.editor, Authority: b.env.Load().Authority, Registry: b.registry, Alarms: &b.alarms, Audit: b.config.Audit, Upgrade: c.Upgrade,
			Nodes: b.nodes(), Groups: b.groups.listLed, Copy: b.groups.at, Damage: b.groups.copies.Damage, Stuck: b.stuck, Refused: b.groups.refused,
			Dial: b.dialLocal, Deposit: b.Deposit, Revisit: b.redeclare, Listeners: b.shownListeners, Limits: b.limits, DiskAlarmLimit: b.DiskAlarmLimit,
			MessageMax: func() uint64 { return b.env.Load().MaxMessageSize }, FrameMax: func() uint32 { return b.env.Load().FrameMax },
			Stalled: c.Stalled, Logger: c.area("default"), Clock: c.Clock, Keys: b.keys, Resealed: b.resealed, Usage: b.usage(),
			Identity: cluster.Identity{
				Node: c.NodeName, Cluster: c.ClusterName, Product: c.Session.Product, Version: c.Session.Version, Own: c.OwnVersion,
				DataDir: c.DataDir, DefaultQueueType: cmp.Or(c.DefaultQueueType, "classic"), MaxConnections: c.MaxConnections, TargetNodes: c.TargetNodes,
				LogFiles: c.LogFiles, ConfigFiles: c.ConfigFiles, Settings: c.Settings, Forbidden: b.editor.Forbidden, Started: time.Now(),
				ClusterTags: c.ClusterTags, NodeTags: c.NodeTags,
			},
		},
	})
}

// startHTTP opens the listeners of the HTTP API and serves them.
func (b *Broker) startHTTP(ctx context.Context) (err error) {
	if b.httpListeners, err = b.open(ctx, "HTTP", "HTTPS", b.config.Management...); err != nil {
		return err
	}
	wanted := len(b.httpListeners) > 0 || b.peers != nil // other nodes query the samples too
	b.sessions.Go(func() { b.management.Sample(b.running, wanted) })
	b.serveHTTP(b.httpListeners, "the management API", b.management.Serve)
	return nil
}

// serveHTTP runs an HTTP server on the listeners.
func (b *Broker) serveHTTP(listeners []*listen.Listener, what string, serve func(net.Listener) error) {
	for _, l := range listeners {
		ready := &readyListener{Listener: l, conns: make(chan net.Conn), ended: b.running.Done()}
		b.sessions.Go(func() { b.accept(l, func(conn net.Conn) { b.prepare(ready, conn) }) })
		b.sessions.Go(func() {
			if err := serve(ready); err != nil && !errors.Is(err, net.ErrClosed) {
				b.config.Logger.Error().Err(err).Msg(what + " has ended")
			}
		})
	}
}

// startMetrics opens the listeners for Prometheus and serves them.
func (b *Broker) startMetrics(ctx context.Context) error {
	c := &b.config
	for _, spec := range c.Metrics {
		opened, err := b.open(ctx, "metrics", "metrics", spec)
		if b.metricsListeners = append(b.metricsListeners, opened...); err != nil && c.MetricsIfFree {
			c.Logger.Warn().Err(err).Msg("there are no metrics for Prometheus: their address is taken")
		} else if err != nil {
			return err
		}
	}
	if len(b.metricsListeners) == 0 {
		return nil
	}
	b.metrics = metrics.New(metrics.Options{
		Catalog: b.editor.Catalog, Registry: b.registry, Alarms: &b.alarms, Groups: b.groups.listLed, Authority: b.env.Load().Authority,
		Storage: c.Storage, Settings: c.MetricsSettings, Logger: c.area("default"),
		DiskAlarmLimit: b.DiskAlarmLimit,
		Limits:         b.limits, Ways: b.routeStatuses(), Keys: b.keys, Usage: b.totals(), Unreachable: b.unreachable, AwaitThaw: b.nodes().AwaitThaw,
		Identity: metrics.Identity{
			Node: c.NodeName, Cluster: c.ClusterName, Version: c.Session.Version, Own: c.OwnVersion, DataDir: c.DataDir, Started: time.Now(),
		},
	})
	b.serveHTTP(b.metricsListeners, "the server for Prometheus", b.metrics.Serve)
	return nil
}

// unreachable returns how many other nodes of the cluster are unreachable. The metadata alone cannot tell, since it does not change without a quorum.
func (b *Broker) unreachable() (count int) {
	for _, n := range b.nodes().Nodes() {
		if n.ID != b.config.Node && (!n.Alive || !b.config.Cluster.reaches(n.ID)) {
			count++
		}
	}
	return count
}

// routeStatuses returns the source of the statuses of the routes to groups, for Prometheus. It returns nil outside a cluster.
func (b *Broker) routeStatuses() func() []link.RouteStatus {
	if b.peers == nil {
		return nil
	}
	return b.groups.links.RouteStatuses
}

// readyListener yields connections that are already prepared.
type readyListener struct {
	*listen.Listener
	conns chan net.Conn
	ended <-chan struct{}
}

// Accept implements net.Listener.
func (l *readyListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.ended:
		return nil, net.ErrClosed
	}
}

// prepare prepares a connection and passes it to the server.
func (b *Broker) prepare(l *readyListener, conn net.Conn) {
	ready, err := l.Prepare(b.running, listen.Bounded(conn, b.buffers()))
	if err != nil {
		b.config.Logger.Debug().Err(err).Str("peer", conn.RemoteAddr().String()).Msg("HTTP connection refused")
		return
	}
	select {
	case l.conns <- ready:
	case <-l.ended:
		_ = ready.Close()
	}
}

// countQueues counts the queues that this node has created and deleted. They are not counted from the metadata or the groups: all nodes see
// each change, and a queue may have no leader at that moment.
func (b *Broker) countQueues(created, deleted uint64) {
	b.registry.Board.Churn.QueuesCreated.Add(created)
	b.registry.Board.Churn.QueuesDeleted.Add(deleted)
}

// listLed returns the open groups that this node leads.
func (g *groups) listLed() []*group.Group {
	open := *g.open.Load()
	list := make([]*group.Group, 0, len(open))
	for id, opened := range open {
		if g.links.Leading(id) { // the others cannot be queried
			list = append(list, opened)
		}
	}
	return list
}

// stuck reports damage that lasts as long as the data directory, and its consequence.
func (b *Broker) stuck() error {
	if why := b.groups.copies.Stuck(); why != nil {
		return fmt.Errorf("%w; the node begins anew as soon as its groups can do without it", why)
	}
	if stuck := b.config.Stuck; stuck != nil && stuck() != nil {
		return fmt.Errorf("%w; the data directory grows from now on: move to a new one with warren backup and warren restore", stuck())
	}
	return nil
}

// localConn is the broker's end of a connection to itself, on behalf of a peer.
type localConn struct {
	net.Conn
	peer net.Addr
}

// RemoteAddr implements net.Conn.
func (f localConn) RemoteAddr() net.Addr { return f.peer }

// dialLocal opens an AMQP connection to the broker itself. If that is stopping, the connection ends at once.
func (b *Broker) dialLocal(peer net.Addr) net.Conn {
	client, server := net.Pipe()
	if b.closing.Load() {
		_ = server.Close() // a pipe always closes
		return client
	}
	b.sessions.Go(session.NewLocal(b.env.Load(), localConn{server, peer}).Serve)
	return client
}
