package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/store"
)

// departTime bounds asking the cluster to remove this node. Waiting for the leases of silent nodes may take one lease more.
const departTime = 30 * time.Second

// reset takes the stopped node out of its cluster, and sets its data aside. It returns a message that says where.
func (p *program) reset(ctx context.Context, o order) (said string, err error) {
	if p.running != nil || p.search != nil {
		return "", errors.New("the broker is running: stop it with rabbitmqctl stop_app")
	}
	dir := p.values.Text("data_dir")
	if p.values.Boolean("ephemeral") {
		return "", nil
	}
	if err := p.finishAside(); err != nil {
		return "", err
	}
	lock, err := store.Lock(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	used, err := store.Used(dir)
	if err != nil {
		return "", err
	}
	var names []string // of the files that are set aside with the data
	if !clusterBySettings(p.values) {
		names = []string{"etcd"} // a first start in a cluster may have failed
	}
	switch _, unmarked := os.Stat(byCookieFile(p.values)); {
	case clustered.Known(dir):
		if names, err = p.depart(ctx, o.Force); err != nil {
			return "", err
		}
	case unmarked == nil, !used && p.toldItsCluster(): // it has joined, and not started since
		names = append(names, "cluster")
	case !errors.Is(unmarked, os.ErrNotExist):
		return "", unmarked
	case !used:
		return "", nil
	}
	to, err := store.SetAside(dir, "reset", names...)
	if err != nil {
		return "", err
	}
	p.last = clustered.Last{}
	p.damage.forget()
	p.logger.Warn().Str("moved_to", to).Msg("the node is reset")
	return fmt.Sprintf("What the node held is in %s: remove that when you no longer need it.", to), nil
}

// toldItsCluster reports whether the node has its cluster from joining it, and not from the settings.
func (p *program) toldItsCluster() bool {
	_, err := clusterDir(p.values).Joined()
	return !errors.Is(err, authority.ErrNone) && !clusterBySettings(p.values)
}

// finishAside completes an interrupted setting aside of the data. The settings depend on the directory's contents, so they are read again.
func (p *program) finishAside() error {
	if p.values.Boolean("ephemeral") {
		return nil
	}
	to, err := store.FinishAside(p.values.Text("data_dir"))
	if err != nil || to == "" {
		return err
	}
	p.logger.Warn().Str("moved_to", to).Msg("setting the node's data aside had been cut short, and is done now")
	p.last = clustered.Last{}
	values, err := loadSettings(p.from)
	if err == nil {
		p.values = values
	}
	return err
}

// depart leaves the cluster, and returns the names in the data directory that belong to that cluster.
func (p *program) depart(ctx context.Context, force bool) (names []string, err error) {
	o, identity, err := clusterOptions(p.values, nil)
	if err != nil {
		return nil, err
	}
	if o.Logger = p.journal.Area("ra"); o.Embed != nil {
		o.Embed.Logger = o.Logger
	}
	names = clustered.OwnFiles()
	if o.OwnsEtcd() {
		names = append(names, "etcd")
	}
	mayGo := func([]string) error { return nil }
	ctx, cancel := context.WithTimeout(ctx, departTime+o.Lease)
	defer cancel()
	if identity != nil && !clusterBySettings(p.values) {
		names = append(names, "cluster")
		mayGo = func(others []string) error { return p.othersSign(ctx, identity, others) }
	}
	if !force {
		if err := clustered.Depart(ctx, o, p.last, mayGo); err != nil {
			return nil, err
		}
	}
	p.founds = slices.Contains(names, "cluster")
	return names, nil
}

// othersSign fails unless another node can sign, so that the authority's only key does not leave a cluster, whose certificates would then expire.
func (p *program) othersSign(ctx context.Context, identity *authority.Identity, others []string) error {
	dir := clusterDir(p.values)
	if _, err := dir.Authority(); errors.Is(err, authority.ErrNone) {
		return nil
	}
	if slices.ContainsFunc(others, func(address string) bool { return identity.SignedAt(ctx, address) }) {
		return nil
	}
	return fmt.Errorf("no other node that runs can renew certificates: copy %s to one, and run warren cluster init --authority FILE there",
		filepath.Join(string(dir), "authority.pem"))
}
