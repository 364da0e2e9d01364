package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/store/meta"
)

// joinTime is how long a node may take to find the others at its start: etcd needs a majority of its members.
const joinTime = 2 * time.Minute

// openCluster makes the broker a node of a cluster.
func (s *server) openCluster(ctx context.Context, local meta.Store, logs raftlog.Options, config *broker.Config) error {
	config.NoClients = s.values.Text("role") == "backend"
	bounds := broker.Cluster{Patience: s.values.Duration("cluster_patience"), Backlog: backlogBytes(s.values)}
	if err := cmp.Or(bounds.Validate(), s.tryListeners(config), tryReadyFile(s.values.Text("ready_file"))); err != nil {
		return err
	}
	cookie, err := goodCookie(s.values)
	if err != nil {
		s.logger.Warn().Err(err).Msg("no node can join by the cookie")
	}
	if err := s.foundCluster(cookie); err != nil {
		return err
	}
	s.reissue()
	o, identity, err := clusterOptions(s.values, s.warn)
	if err != nil {
		return err
	}
	if err := checkBegun(s.values, &o); err != nil {
		return err
	}
	o.Stuck, o.Anew = s.damage.stuck, s.damage.requestRestart
	o.Directory, o.AtOnce = s.store, s.values.Text("finalise_upgrade") == finaliseAtOnce
	o.Local, o.Logs, o.Logger, o.Life = local, logs, s.journal.Area("ra"), config.FirstSession
	if o.Embed != nil {
		o.Embed.Logger = o.Logger
	}
	signing := &signing{server: s, dir: clusterDir(s.values), identity: identity, cookie: cookie}
	if identity != nil {
		o.Doors = signing.doors
		signing.logDates()
	}
	if identity == nil || configure.ControlSocket(s.values) == "" {
		cookie = ""
	}
	o.Vacate = s.remote.release
	if err := errors.Join(s.remote.admitBy(cookie, o.Listen), s.waits()); err != nil {
		return err
	}
	node, err := openNode(ctx, s.values, o)
	if err != nil {
		return err
	}
	s.closeAll = append(s.closeAll, node.Close)
	if identity != nil {
		s.closeAll = append(s.closeAll, inBackground(signing.run))
	}
	if identity != nil && o.Embed == nil && s.values.Text("etcd_endpoints") == "" {
		s.closeAll = append(s.closeAll, inBackground(signing.followEtcd))
	}
	node.Configure(config)
	config.Cluster.Patience, config.Cluster.Backlog = bounds.Patience, bounds.Backlog
	config.Cluster.LeaderLocator = cmp.Or(s.values.Text("queue_leader_locator"), s.values.Text("queue_master_locator"))
	s.logger.Info().Uint64("node", node.Self.ID).Str("address", node.Self.Address).Msg("joined the cluster")
	s.cluster, s.logs = node, node.Host()
	return s.noteBegun(&o)
}

// tryListeners detects an address that the broker cannot listen on, before the cluster relies on the node: its member of etcd would be
// missing from the quorum, and the groups assigned to it would be unavailable.
func (s *server) tryListeners(c *broker.Config) error {
	specs := c.Management
	if !c.NoClients {
		specs = slices.Concat(c.Listeners, specs)
	}
	if !c.MetricsIfFree {
		specs = slices.Concat(specs, c.Metrics)
	}
	addresses := []string{s.values.Address("cluster_listen")}
	if s.values.Boolean("etcd_embed") {
		addresses = append(addresses, s.values.Address("etcd_listen"), s.values.Address("etcd_peer_listen"))
	}
	for _, address := range addresses { // held to detect duplicates; if one is in use, its real listener reports that
		if l, err := net.Listen("tcp", address); err == nil {
			defer func() { _ = l.Close() }()
		}
	}
	for _, spec := range specs {
		l, err := net.Listen("tcp", spec.Address)
		if err != nil {
			return spec.Explain(err)
		}
		defer func() { _ = l.Close() }() // the broker reports it if the address is not free
	}
	return nil
}

// tryReadyFile checks, for the same reason, that the ready file can be written.
func tryReadyFile(file string) error {
	if file == "" || isDevice(file) {
		return nil
	}
	if err := writeAtomic(file+".try", ""); err != nil {
		return fmt.Errorf("ready_file %s cannot be written: %w", file, err)
	}
	return os.Remove(file + ".try")
}

// discoveredJoinTime is joinTime for nodes with peer discovery, whose operators are used to RabbitMQ's.
const discoveredJoinTime = 5 * time.Minute

// errNeedsReset is why a node that was forgotten does not start.
var errNeedsReset = errors.New("run rabbitmqctl reset here, which sets its data aside, then join_cluster if it is to come back, and start_app")

// openNode waits for the other nodes. If it times out, the error names the ports that peer discovery has chosen: a firewall set up for
// RabbitMQ blocks two of them.
func openNode(ctx context.Context, v *settings.Values, o clustered.Options) (*clustered.Node, error) {
	patience, chosen := joinTime, !v.Said("cluster_listen")
	if chosen {
		patience = discoveredJoinTime
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	node, err := clustered.Open(ctx, o)
	if errors.Is(err, etcdmeta.ErrRemoved) {
		if o.OwnsEtcd() {
			return nil, fmt.Errorf("%w: %w", err, errNeedsReset)
		}
		return nil, fmt.Errorf("%w: to bring it back, empty its data directory but for the directory cluster, and start it while the others run", err)
	}
	if err != nil && chosen && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("%w; most nodes have to run, and to reach each other on ports like this one's: %s, %s and %s",
			err, v.Text("cluster_address"), v.Text("etcd_address"), v.Text("etcd_peer_address"))
	}
	return node, configure.ExplainCluster(v, err)
}

// inBackground runs f in a goroutine. The returned function cancels it and waits for it.
func inBackground(f func(context.Context)) func() error {
	ctx, stop := context.WithCancel(context.Background())
	var runs sync.WaitGroup
	runs.Go(func() { f(ctx) })
	return func() error {
		stop()
		runs.Wait()
		return nil
	}
}

// reconciliation is the prefix of RabbitMQ's settings by which quorum queues grow.
const reconciliation = "quorum_queue.continuous_membership_reconciliation."

// clusterOptions builds the cluster's options from the settings, and from what warren cluster left in the directory. The Identity is nil
// for a node whose certificate Warren does not renew. failed is called for certificates that change and cannot be used; it may be nil.
func clusterOptions(v *settings.Values, failed func(error)) (o clustered.Options, own *authority.Identity, err error) {
	o = clustered.Options{
		Dir: v.Text("data_dir"), Name: v.Text("node_name"), Zone: configure.Zone(v), Leads: v.Boolean("zone_leads"), Frontend: v.Text("role") == "frontend", Listen: v.Address("cluster_listen"), Advertise: v.Text("cluster_address"),
		Endpoints: strings.Fields(strings.ReplaceAll(v.Text("etcd_endpoints"), ",", " ")), Prefix: v.Text("etcd_prefix"), Lease: v.Duration("cluster_lease"),
		Size: v.Int("quorum_queue.initial_cluster_size"), EtcdUser: v.Text("etcd_user"), EtcdPassword: v.Text("etcd_password"),
		Reconciles: v.Boolean(reconciliation + "enabled"), Target: v.Int(reconciliation + "target_group_size"),
		Backlog: backlogBytes(v), ForgetAfter: v.Duration("cluster_forget_frontends_after"),
	}
	identity, ours, err := clusterIdentity(v)
	if err != nil {
		return o, nil, fmt.Errorf("cluster_tls: %w", err)
	}
	if identity != nil {
		o.TLS = identity.TLS()
		watchIdentity(v, identity, failed)
	}
	if ours {
		own = identity
	}
	if o.EtcdTLS, err = etcdTLS(v, o.TLS, failed); err != nil {
		return o, nil, err
	}
	if err := etcdOptions(v, &o); err != nil {
		return o, nil, err
	}
	if what := exposedPlaintext(&o); what != "" && !v.Boolean("cluster_insecure") {
		return o, nil, fmt.Errorf("%s can be reached from outside, and would be spoken to in the clear: see warren cluster init, or give cluster_tls, or set cluster_insecure", what)
	}
	return o, own, nil
}

// etcdOptions sets where etcd is: in this process, at the endpoints of the settings, or at those that the node was told when it joined.
func etcdOptions(v *settings.Values, o *clustered.Options) error {
	joined, err := clusterDir(v).Joined()
	if err != nil && !errors.Is(err, authority.ErrNone) {
		return err
	}
	if err == nil && !v.Said("etcd_prefix") {
		o.Prefix = joined.Prefix
	}
	if v.Boolean("etcd_embed") {
		o.Embed = &etcdmeta.EmbedOptions{
			Name: v.Text("node_name"), Dir: filepath.Join(o.Dir, "etcd"), ClientURL: etcdURL(o.TLS, v.Address("etcd_listen")),
			PeerURL: etcdURL(o.TLS, v.Address("etcd_peer_listen")), Members: v.Text("etcd_members"),
		}
		if at := v.Text("etcd_address"); at != "" {
			o.Embed.ClientAddress = etcdURL(o.TLS, at)
		}
		if at := v.Text("etcd_peer_address"); at != "" {
			o.Embed.PeerAddress = etcdURL(o.TLS, at)
		}
		if o.TLS != nil {
			files := cmp.Or(namedFiles(v, "cluster_tls"), clusterDir(v).Files())
			o.Embed.TLS = &etcdmeta.EmbedTLS{CertFile: files.Certificate, KeyFile: files.Key, CAFile: files.CA}
			o.EtcdTLS = o.TLS
		}
		if o.Embed.Members == "" {
			o.Grow = joined.Endpoints
		}
		if len(o.Endpoints) == 0 {
			o.Endpoints = []string{o.Embed.Endpoint()}
		}
	}
	if len(o.Endpoints) == 0 {
		o.Endpoints = joined.Endpoints
	}
	if len(o.Endpoints) == 0 {
		return errors.New("cluster_listen needs etcd: give etcd_endpoints, set etcd_embed, or join a cluster with warren cluster join")
	}
	return nil
}

func etcdURL(secure *tls.Config, address string) string {
	if secure != nil {
		return "https://" + address
	}
	return "http://" + address
}

func loopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // an invalid address yields no host
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// backlogBytes returns the setting cluster_backlog, capped so that the four backlogs that may wait for one node fit in an int.
func backlogBytes(v *settings.Values) int { return int(min(v.Size("cluster_backlog"), math.MaxInt/4)) }
