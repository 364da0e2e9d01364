package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"syscall"
	"time"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/discovery"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
	"github.com/warrenmq/warren/store"
)

// loadSettings reads the settings, and adds default cluster addresses if peer discovery or a command has made the node part of a cluster.
func loadSettings(from settings.Sources) (*settings.Values, error) {
	v, err := settings.Load(from)
	if err != nil || v.Said("cluster_listen") {
		return v, err
	}
	if plan := discovery.Read(v); plan != nil && plan.Obstacle == nil {
		if why, _ := whyAlone(v, plan); why == nil {
			return v.WithDefaults(plan.Defaults), nil
		}
		v = v.WithDefaults(map[string]string{"node_name": plan.Self}) // the name is the same after a reset
	}
	joined, err := store.HasFile(filepath.Split(byCookieFile(v)))
	if !joined && err == nil || !inCluster(v) || v.Boolean("ephemeral") {
		return v, nil
	}
	if err == nil {
		v, err = asMember(v)
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable && from.Partial { // a tool needs only the control socket
		return v, nil
	}
	return v, err
}

// discovers reports whether the nodes find each other by peer discovery.
func discovers(v *settings.Values) bool {
	plan := discovery.Read(v)
	return plan != nil && plan.Obstacle == nil
}

// inCluster reports whether the data directory is that of a node of a cluster.
func inCluster(v *settings.Values) bool {
	return clustered.Known(v.Text("data_dir")) || clusterDir(v).Belongs()
}

// whyAlone returns what keeps peer discovery from making the node part of a cluster. That is fatal for a new node that is clearly meant to
// have peers: it would accept messages that it would have to give up to join them.
func whyAlone(v *settings.Values, plan *discovery.Plan) (why error, fatal bool) {
	if inCluster(v) {
		return plan.Obstacle, false
	}
	if used, _ := store.Used(v.Text("data_dir")); used && !v.Boolean("ephemeral") { // prepareDir refuses an unreadable directory
		if plan.Obstacle != nil { // a reset would give up the data for nothing
			return plan.Obstacle, false
		}
		return errors.New("it has the data of a broker that was alone. To begin the cluster with them, run warren cluster init and restart it; " +
			"to join without them, run rabbitmqctl stop_app, reset and start_app"), false
	}
	cookie, err := goodCookie(v)
	switch {
	case plan.Obstacle != nil:
		return plan.Obstacle, plan.Listed
	case err == nil && cookie == "":
		return errors.New("it has no cookie: give all nodes the same RABBITMQ_ERLANG_COOKIE or distributed_cookie"), plan.Listed
	case err == nil && !etcdmeta.CanEmbed:
		err = errNoEtcd
	}
	return err, plan.Listed || plan.Size > 1
}

// search is the state of a new node that waits for its peers before it starts a broker.
//
// owner: program.run
type search struct {
	*discovery.Search
	next   *time.Timer
	reason string // why it waits
	logged time.Time
}

// openSearch returns nil if the node knows its cluster, or is to be alone.
func (p *program) openSearch() (*search, error) {
	v := p.values
	plan := discovery.Read(v)
	if plan == nil || inCluster(v) {
		return nil, nil
	}
	switch why, fatal := whyAlone(v, plan); {
	case why == nil:
	case v.Said("cluster_listen") || plan.Solitary(): // other settings name its cluster, or it has no peers
		return nil, nil
	case fatal:
		return nil, fmt.Errorf("%s: this node is to be in a cluster, and cannot: %w; or remove cluster_formation.* to run one node", plan.Where, why)
	default:
		p.logger.Warn().Msgf("%s: this node is alone in spite of peer discovery: %v", plan.Where, why)
		return nil, nil
	}
	cookie, err := cookieOf(v)
	if err := errors.Join(err, prepareDir(v.Text("data_dir"))); err != nil {
		return nil, err
	}
	p.remote.release()
	s, err := discovery.Open(plan, discovery.Options{
		Cookie: cookie, Listen: v.Address("cluster_listen"), Address: clusterAddress(v), Nearby: nodes.OwnList(),
		Resolve: net.DefaultResolver.LookupNetIP, Logger: p.logger,
	})
	if err != nil {
		return nil, configure.ExplainCluster(v, err)
	}
	return &search{Search: s, next: time.NewTimer(0)}, nil
}

// prepareDir creates a data directory without a store, since a store would mark it as that of a single broker. It refuses another program's directory,
// and one that cannot be read: it may hold data.
func prepareDir(dir string) error {
	s, err := store.Open(dir, store.Options{ReadOnly: true})
	if err == nil {
		return s.Close()
	}
	if errors.Is(err, store.ErrForeign) || errors.Is(err, store.ErrInUse) {
		return err
	}
	if _, system := errors.AsType[syscall.Errno](err); system && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return store.MakeDir(dir, 0o700)
}

// due fires when the peers are to be asked; never, if there is no search.
func (s *search) due() <-chan time.Time {
	if s == nil {
		return nil
	}
	return s.next.C
}

// The minimum pause between two rounds of asking, and that between two log lines with the same reason.
const (
	askPauseLeast = 50 * time.Millisecond
	logPause      = time.Minute
)

// askPeers asks once, and starts the broker if the node has its cluster then.
func (p *program) askPeers(ctx context.Context) error {
	s := p.search
	err := p.findCluster(ctx)
	if err == nil {
		if err := p.endSearch(); err != nil {
			return err
		}
		return p.startBroker(ctx)
	}
	if ctx.Err() == nil && (err.Error() != s.reason || time.Since(s.logged) >= logPause) {
		s.reason, s.logged = err.Error(), time.Now()
		p.logger.Warn().Msg("the node waits for its peers: " + s.reason)
	}
	s.next.Reset(max(p.values.Time("cluster_formation.discovery_retry_interval", time.Millisecond), askPauseLeast))
	return nil
}

// findCluster gets the node its certificate, or returns why it has to wait.
func (p *program) findCluster(ctx context.Context) error {
	if inCluster(p.values) { // the operator has run warren cluster init or join
		return nil
	}
	verdict := p.search.Ask(ctx)
	if verdict.Begin {
		p.logger.Info().Msg("peer discovery: no peer is in a cluster, and this node begins one")
		return beginCluster(p.values)
	}
	if verdict.Wait != "" {
		return errors.New(verdict.Wait)
	}
	names, err := certifiedNames(p.values)
	if err != nil {
		return err
	}
	for _, address := range verdict.Join {
		if err = clusterDir(p.values).Enter(ctx, p.search.Cookie, address, names, time.Now()); err == nil {
			p.logger.Info().Str("peer", address).Msg("peer discovery: this node joins the cluster of a peer")
			break
		}
	}
	return err
}

// startAppTime is how long start_app waits for peers before it answers. The node goes on waiting.
const startAppTime = 30 * time.Second

// awaitPeers asks until the broker has started, if the node waits.
func (p *program) awaitPeers(ctx context.Context) error {
	late := time.After(startAppTime)
	for p.search != nil {
		select {
		case <-p.search.due():
			if err := p.askPeers(ctx); err != nil {
				return err
			}
		case <-late:
			return errors.New("the node starts as soon as it has found its cluster: " + p.search.reason)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (p *program) endSearch() error {
	s := p.search
	if s == nil {
		return nil
	}
	p.search = nil
	s.next.Stop()
	return s.Close()
}
