package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cluster/transport"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/store/pemfile"
)

// clusterDir returns the directory of a node's cluster credentials.
func clusterDir(v *settings.Values) authority.Dir {
	return authority.Dir(filepath.Join(v.Text("data_dir"), "cluster"))
}

// namedFiles returns the files named by the settings under cluster_tls or etcd_tls; the zero value if they name none.
func namedFiles(v *settings.Values, prefix string) authority.Files {
	return authority.Files{Certificate: v.Text(prefix + ".certfile"), Key: v.Text(prefix + ".keyfile"), CA: v.Text(prefix + ".cacertfile")}
}

// certifiedAddresses returns the addresses at which the node shows its cluster certificate.
func certifiedAddresses(v *settings.Values) []string {
	if v.Boolean("etcd_embed") {
		return []string{clusterAddress(v), reachedAt(v, "etcd"), reachedAt(v, "etcd_peer")}
	}
	return []string{clusterAddress(v)}
}

// clusterIdentity opens the files that the settings name, or else those of warren cluster init and join, in which case own is true; nil if there are none.
func clusterIdentity(v *settings.Values) (i *authority.Identity, own bool, err error) {
	if f := namedFiles(v, "cluster_tls"); f != (authority.Files{}) {
		if f.CA == "" || f.Certificate == "" || f.Key == "" {
			return nil, false, errors.New("give all of cacertfile, certfile and keyfile")
		}
		if i, err = authority.Open(f); err == nil {
			i.Checks = []authority.Check{i.CheckChain}
			for _, address := range certifiedAddresses(v) {
				host, _, _ := net.SplitHostPort(address) // it was checked
				i.Checks = append(i.Checks, authority.CheckHost(host))
			}
		}
		return i, false, err
	}
	dir := clusterDir(v)
	switch i, err = authority.Open(dir.Files()); {
	case errors.Is(err, authority.ErrNone) && !mayExist(dir.NodeFile()):
		return nil, false, nil
	case errors.Is(err, fs.ErrPermission):
		return nil, false, fmt.Errorf("%w: give %s to the user that the broker runs as (chown -R)", err, dir)
	case err != nil:
		return nil, false, fmt.Errorf("%w: put it back, or run warren cluster join with a new token", err)
	}
	return i, true, nil
}

// reissue lets a node that can sign issue itself the certificate that it needs to start: its own may be expired, lost, or for another address.
func (s *server) reissue() {
	names, err := certifiedNames(s.values)
	if err != nil || !clustered.Known(s.dir) || s.values.Text("cluster_tls.certfile") != "" {
		return
	}
	made, err := clusterDir(s.values).Reissue(names, time.Now(), s.values.Duration("cluster_tls.lifetime"))
	if made && err == nil {
		s.logger.Info().Msg("the node has signed itself a new certificate")
	} else if err != nil && !errors.Is(err, authority.ErrNone) {
		s.logger.Warn().Err(err).Msg("the node cannot sign itself a new certificate")
	}
}

// watchIdentity has failed called when the files of the cluster certificate change, and cannot be used; and now, if the certificate of
// cluster_tls would be refused. The node goes on then: it may be alone, or its clock may yet be corrected.
func watchIdentity(v *settings.Values, i *authority.Identity, failed func(error)) {
	if failed == nil {
		return
	}
	if file := v.Text("cluster_tls.certfile"); file != "" {
		if err := i.CheckChain(i.Certificate()); err != nil {
			failed(fmt.Errorf("other nodes will refuse this one until cluster_tls.certfile %s is replaced: %w", file, err))
		}
	}
	i.Failed = failed
}

// etcdTLS returns the TLS configuration for etcd. What the settings do not name is taken from that between nodes, if there is one.
func etcdTLS(v *settings.Values, nodes *tls.Config, failed func(error)) (config *tls.Config, err error) {
	f := namedFiles(v, "etcd_tls")
	if f == (authority.Files{}) {
		return nodes, nil
	}
	config = &tls.Config{MinVersion: tls.VersionTLS12}
	if nodes != nil {
		config.RootCAs, config.GetClientCertificate = nodes.RootCAs, nodes.GetClientCertificate
	}
	if f.CA != "" {
		if config.RootCAs, err = pemfile.Authorities(f.CA); err != nil {
			return nil, fmt.Errorf("etcd_tls.cacertfile: %w", err)
		}
	}
	switch {
	case f.Certificate == "" && f.Key == "":
		return config, nil
	case f.Certificate == "" || f.Key == "":
		return nil, errors.New("etcd_tls: give both certfile and keyfile")
	}
	i, err := authority.OpenOwn(f)
	if err != nil {
		return nil, fmt.Errorf("etcd_tls: %w", err)
	}
	i.Failed, config.GetClientCertificate = failed, i.TLS().GetClientCertificate
	return config, nil
}

// exposedPlaintext describes an unencrypted listener or endpoint that is not on loopback; "" if there is none.
func exposedPlaintext(o *clustered.Options) string {
	if o.TLS == nil && !loopback(o.Listen) {
		return "cluster_listen " + o.Listen
	}
	urls := o.Endpoints
	if o.Embed != nil {
		urls = append(slices.Clone(urls), o.Embed.ClientURL, o.Embed.PeerURL)
	}
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil || u.Host == "" {
			u = &url.URL{Scheme: "http", Host: text} // etcd's client accepts a bare address
		}
		host := u.Host
		if u.Port() == "" {
			host = net.JoinHostPort(u.Hostname(), "0")
		}
		if u.Scheme != "https" && !loopback(host) {
			return "etcd at " + text
		}
	}
	return ""
}

// Bounds of the pause before the certificate is checked again, or its renewal retried.
const (
	renewLeast = time.Second
	renewMost  = time.Hour
	checkMost  = time.Minute // timers do not follow a clock that is corrected
)

// renewIn returns the pause before the next check. If renewal fails, it is retried ten times or more before the certificate expires.
func renewIn(c *x509.Certificate, now time.Time, failed bool) time.Duration {
	wait := min(authority.RenewAt(c).Sub(now), checkMost)
	if failed {
		if wait = c.NotAfter.Sub(now) / 10; wait < 0 {
			wait = renewMost
		}
	}
	return min(max(wait, renewLeast), renewMost)
}

// signing lets nodes join here, and has the node's own certificate renewed.
type signing struct {
	*server
	dir      authority.Dir
	identity *authority.Identity
	node     *clustered.Node
	cookie   authority.Cookie
}

// doors returns the doors for nodes that want a certificate, and for operators.
func (s *signing) doors(n *clustered.Node) map[string]transport.Door {
	s.node = n
	a := authority.NewServer(authority.Options{
		Dir: s.dir, Identity: s.identity, Life: s.values.Duration("cluster_tls.lifetime"), Tell: s.tell, Logger: s.journal.Area("default"),
		Cookie: s.cookie, Shares: discovers(s.values) || fileExists(byCookieFile(s.values)), Node: n.Name, Others: n.Addresses,
		Takes: func() error { return s.takesNodes(n.Name) },
	})
	doors := map[string]transport.Door{
		authority.JoinProtocol:   {TLS: a.JoinTLS(), Serve: a.ServeJoin},
		authority.CookieProtocol: {TLS: a.CookieTLS(), Serve: a.ServeCookie},
		authority.RenewProtocol:  {TLS: a.RenewTLS(), Serve: a.ServeRenew},
	}
	s.remote.addDoor(doors)
	return doors
}

// tellTime bounds asking etcd for its members.
const tellTime = 5 * time.Second

func (s *signing) tell() authority.Joined {
	ctx, cancel := context.WithTimeout(context.Background(), tellTime)
	defer cancel()
	return authority.Joined{Prefix: s.node.Prefix, Endpoints: s.node.EtcdURLs(ctx), Signers: []string{s.node.Advertise}}
}

// followEvery is how often a node without a member of etcd looks at where the members are.
const followEvery = 5 * time.Second

// followEtcd keeps the endpoints that the node was told when it joined up to date, for its next start: those members may be gone by then.
func (s *signing) followEtcd(ctx context.Context) {
	for {
		select {
		case <-time.After(followEvery):
		case <-ctx.Done():
			return
		}
		asking, cancel := context.WithTimeout(ctx, tellTime)
		urls := s.node.EmbeddedURLs(asking)
		cancel()
		if joined, err := s.dir.Joined(); err == nil && len(urls) > 0 && !slices.Equal(urls, joined.Endpoints) {
			joined.Endpoints = urls
			if err := s.dir.Learn(joined); err != nil {
				s.logger.Warn().Err(err).Msg("where the members of etcd are now is not kept for the next start")
			}
		}
	}
}

// run renews the certificate until ctx ends.
func (s *signing) run(ctx context.Context) {
	failed := false
	for {
		select {
		case <-time.After(renewIn(s.identity.Certificate().Leaf, time.Now(), failed)):
		case <-ctx.Done():
			return
		}
		if !authority.Due(s.identity.Certificate().Leaf, time.Now()) {
			failed = false // the operator may have run warren cluster join
			continue
		}
		err := s.renew(ctx)
		if failed = err != nil; failed {
			s.logger.Warn().Err(err).Time("ends", s.identity.Certificate().Leaf.NotAfter).Msg("the node's certificate is not renewed")
			s.logDates()
			continue
		}
		s.logger.Info().Time("ends", s.identity.Certificate().Leaf.NotAfter).Msg("the node's certificate is renewed")
	}
}

// logDates tells the operator what to do about a certificate that is not valid. The node goes on: its clock may yet be corrected.
func (s *signing) logDates() {
	if err := s.dir.CheckDates(time.Now()); err != nil {
		s.logger.Error().Err(err).Msg("the node cannot connect to its cluster")
	}
}

// renew signs the certificate here, or asks the nodes that can sign.
func (s *signing) renew(ctx context.Context) error {
	leaf := s.identity.Certificate().Leaf
	_, err := s.dir.Reissue(authority.Names{DNS: leaf.DNSNames, IP: leaf.IPAddresses}, time.Now(), s.settings().Duration("cluster_tls.lifetime"))
	if !errors.Is(err, authority.ErrNone) {
		return err
	}
	joined, err := s.dir.Joined()
	for _, address := range append(joined.Signers, s.node.Addresses()...) {
		refused := s.dir.Renew(ctx, s.identity, address)
		if refused == nil {
			return nil
		}
		err = errors.Join(err, refused)
	}
	return err
}
