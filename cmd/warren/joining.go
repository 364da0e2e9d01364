package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
	"github.com/warrenmq/warren/store"
)

// clusterBySettings reports whether the settings name the node's cluster, so that it is in that cluster whenever it starts.
func clusterBySettings(v *settings.Values) bool {
	return v.Text("etcd_members") != "" || v.Text("etcd_endpoints") != "" && !v.Boolean("etcd_embed")
}

// cookieOf returns the cookie of the settings, or of the file that they name; "" if there is none.
func cookieOf(v *settings.Values) (authority.Cookie, error) {
	text, file := v.Text("distributed_cookie"), v.Text("distributed_cookie_file")
	if text != "" || file == "" {
		return authority.Cookie(text), nil
	}
	data, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) && !v.Said("distributed_cookie_file") {
		return "", nil
	}
	return authority.Cookie(strings.TrimSpace(string(plaintext.Of(data)))), err
}

// goodCookie is like cookieOf, but returns an error instead of a cookie that can be guessed.
func goodCookie(v *settings.Values) (authority.Cookie, error) {
	cookie, err := cookieOf(v)
	if err == nil && cookie != "" {
		err = cookie.Check()
	}
	if err != nil {
		return "", err
	}
	return cookie, nil
}

// foundCluster turns a new node with an embedded etcd and a cookie into a cluster of one, as warren cluster init does. Others can then join
// it, and it can join them.
func (s *server) foundCluster(cookie authority.Cookie) error {
	v, dir := s.values, clusterDir(s.values)
	if cookie == "" && !s.founds || !v.Boolean("etcd_embed") || clusterBySettings(v) || v.Boolean("cluster_insecure") ||
		v.Text("cluster_tls.certfile") != "" || clustered.Known(v.Text("data_dir")) || mayExist(dir.NodeFile()) {
		return nil
	}
	return beginCluster(v)
}

// begunFile marks the certificates of a first node whose cluster exists. Without it, the node has yet to found its cluster.
func begunFile(v *settings.Values) string { return filepath.Join(string(clusterDir(v)), "begun") }

// begins reports whether the node would found a cluster if its member of etcd had no data.
func begins(o *clustered.Options) bool { return o.OwnsEtcd() && len(o.Grow) == 0 }

// checkBegun refuses a first node of which only the certificates are left. The other nodes would mistake its new etcd for their member.
func checkBegun(v *settings.Values, o *clustered.Options) error {
	if !begins(o) || !o.Embed.Fresh() || !mayExist(begunFile(v)) {
		return nil
	}
	if known, err := store.HasFile(o.Dir, clustered.IdentityFile); known || err != nil {
		return err
	}
	return fmt.Errorf("%s has the certificates of a cluster's first node without its data, and would begin a second cluster: put the data back; "+
		"or move %s away, run rabbitmqctl forget_cluster_node %s on another node, and join anew. If no other node is left, remove %s",
		o.Dir, clusterDir(v), o.Name, begunFile(v))
}

// noteBegun writes begunFile, if the node needs it. That needs no new format: a version that does not know the file ignores it.
func (s *server) noteBegun(o *clustered.Options) error {
	if !begins(o) || !mayExist(clusterDir(s.values).NodeFile()) || fileExists(begunFile(s.values)) {
		return nil
	}
	return authority.WriteFile(begunFile(s.values), nil)
}

// beginCluster makes an authority, and the node's certificate.
func beginCluster(v *settings.Values) error {
	names, err := certifiedNames(v)
	if err != nil {
		return err
	}
	dir := clusterDir(v)
	a, err := dir.Create(time.Now())
	if err == nil {
		_, err = dir.Issue(a, names, time.Now(), v.Duration("cluster_tls.lifetime"))
	}
	return err
}

// join makes the node part of another node's cluster. Nothing is stopped or set aside before that node has accepted the cookie. A broker
// that was running is started again.
func (p *program) join(ctx context.Context, o order) (string, error) {
	name, address, far, err := p.locate(o.Node)
	if err != nil {
		return "", err
	}
	if err := p.readSettings(); err != nil {
		return "", err
	}
	cookie, noCookie := p.joiningCookie(o)
	known := cmp.Or(name, o.Node)
	if name == "" { // an address has many spellings
		called, _ := cookie.Name(ctx, address) // errors are reported later
		known = cmp.Or(called, known)
	}
	at, member := p.clusteredWith(ctx, known)
	switch v := p.values; {
	case member && !clusterBySettings(v) && runsWithout(ctx, cookie, at, v.Text("node_name")):
		return "", fmt.Errorf("this node counts %s as a member, but that runs in another cluster or alone. If it was reset, run rabbitmqctl "+
			"forget_cluster_node %[1]s in this cluster, and then join_cluster on the node that is to give up its data", known)
	case member:
		return "The node is already a member of this cluster", nil
	case known == v.Text("node_name") || address == p.address:
		return "", errItself
	case v.Boolean("ephemeral"):
		return "", errors.New("an ephemeral node is in no cluster")
	case clusterBySettings(v) && v.Said("cluster_listen"):
		return "The settings say which cluster this node is of: it is in that one whenever it runs.", nil
	case v.Text("cluster_tls.certfile") != "":
		return "", errors.New("a node with a certificate of cluster_tls is told its cluster by etcd_endpoints or etcd_members")
	case noCookie != nil:
		return "", noCookie
	}
	p.joining.Store(true) // before the other node is asked: of two that join each other, at least one is refused
	defer p.joining.Store(false)
	enter, err := p.admission(ctx, cookie, address, order{Node: name, From: p.values.Text("node_name"), Far: far})
	if err != nil {
		return "", err
	}
	ran := p.running != nil || p.search != nil
	said, err := p.changeCluster(ctx, enter)
	p.joining.Store(false)
	if ran {
		err = errors.Join(err, p.startApp(ctx))
	}
	if err != nil && said != "" { // a command that fails shows only its error
		return "", fmt.Errorf("%w. This node was reset before that. %s", err, said)
	}
	return said, err
}

// takesNodes rejects joining nodes while this node is about to leave its cluster for another. Any goroutine may call it.
func (p *program) takesNodes(name string) error {
	if p.joining.Load() {
		return fmt.Errorf("%s is joining a node itself: let one node join at a time", name)
	}
	return nil
}

var errItself = errors.New("a node cannot join itself, or another of the same name; if another node on this machine is meant, start it, or write NAME@HOST:PORT")

// joiningCookie returns the cookie of an order, else that of the settings.
func (p *program) joiningCookie(o order) (authority.Cookie, error) {
	if o.Cookie != "" {
		return authority.Cookie(o.Cookie), nil
	}
	cookie, err := cookieOf(p.values)
	if err == nil && cookie == "" {
		err = errors.New("this node has no cookie: give all nodes the same distributed_cookie or RABBITMQ_ERLANG_COOKIE, or use warren cluster join")
	}
	return cookie, err
}

// changeCluster leaves the node's cluster, and enters another. If it has set data aside, it says where, also beside an error.
func (p *program) changeCluster(ctx context.Context, enter func() error) (string, error) {
	if err := p.stopApp(); err != nil {
		return "", err
	}
	said, err := p.reset(ctx, order{})
	if err != nil {
		return said, err
	}
	return said, enter()
}

// admission checks that the node at an address accepts this one, and returns the function that joins it.
func (p *program) admission(ctx context.Context, cookie authority.Cookie, address string, o order) (enter func() error, err error) {
	v, err := p.readyForCluster(o.Far)
	if err != nil {
		return nil, err
	}
	names, err := certifiedNames(v)
	if err != nil {
		return nil, err
	}
	_, signer, err := cookie.Token(ctx, address, o.Node)
	op, _ := errors.AsType[*net.OpError](err)
	if op != nil && op.Op == "remote error" { // a TLS alert: that port only admits operators
		if err = askToBeFirst(ctx, cookie, address, o); err == nil {
			_, signer, err = cookie.Token(ctx, address, o.Node)
		}
	} else if op != nil {
		err = fmt.Errorf("%w; %s; another port than this node's is written NAME@HOST:PORT", err, whoListens)
	}
	if err != nil {
		return nil, fmt.Errorf("joining %s: %w", cmp.Or(o.Node, address), err)
	}
	return func() error {
		if err := markByCookie(v); err != nil {
			return err
		}
		return clusterDir(v).Enter(ctx, cookie, signer, names, time.Now())
	}, nil
}

// locate returns the name of a node that is to be joined, "" if that is not known, where it listens, and whether that may be another machine.
func (p *program) locate(node string) (name, address string, far bool, err error) {
	near, err := nodes.OwnList().Find(node, "")
	switch {
	case err != nil:
		return "", "", false, fmt.Errorf("%w; write HOST:PORT", err)
	case near == nil:
		own, _ := asMember(p.values) // obstacles are reported later
		name, address = nodes.Address(node, clusterAddress(own))
		return name, address, !nodes.OnThisMachine(address), nil
	case near.Address == "" && near.Name != p.values.Text("node_name"):
		return "", "", false, fmt.Errorf("%s does not listen for others: %s", near.Name, whoListens)
	}
	return near.Name, near.Address, false, nil
}

const whoListens = "a node listens once it has started with a cookie that cannot be guessed " +
	"(RABBITMQ_ERLANG_COOKIE, or for rabbitmq-server ~/.erlang.cookie), if its port is free"

// clusterAddress returns the configured address at which other nodes reach this one.
func clusterAddress(v *settings.Values) string { return reachedAt(v, "cluster") }

// reachedAt is where others reach a listener: cluster, etcd or etcd_peer.
func reachedAt(v *settings.Values, listener string) string {
	return cmp.Or(v.Text(listener+"_address"), v.Address(listener+"_listen"))
}

// clusteredWith reports whether a node of that name is in this one's cluster, and where. One that is stopped may have been forgotten meanwhile.
func (p *program) clusteredWith(ctx context.Context, name string) (address string, is bool) {
	last := p.last
	if p.running != nil && p.running.cluster != nil {
		last = p.running.cluster.Last()
	}
	if address, is = last.Others[name]; !is || p.running != nil {
		return address, is
	}
	o, _, err := clusterOptions(p.values, nil)
	return address, err != nil || !clustered.Removed(ctx, o, last)
}

// runsWithout reports whether a broker answers at an address, and knows no node of that name.
func runsWithout(ctx context.Context, cookie authority.Cookie, address, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, operatorTime)
	defer cancel()
	type node struct{ Name string }
	var list []node
	status, err := askByCookie(ctx, cookie, address, http.MethodGet, "/api/nodes?columns=name", nil, &list)
	return err == nil && status == http.StatusOK && !slices.Contains(list, node{name})
}
