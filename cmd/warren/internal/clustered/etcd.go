package clustered

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
)

// membersPart is the prefix of the membership keys, after the cluster's prefix.
const membersPart = "cluster/"

// findListed has a new member of etcd join the cluster of its list of members, if that has begun without it.
func (n *Node) findListed(ctx context.Context) error {
	if n.Embed == nil || n.OwnsEtcd() || !n.Embed.Fresh() {
		return nil
	}
	return n.retryEtcd(ctx, func() (err error) {
		n.Grow, err = n.Embed.FindRunning(ctx, n.EtcdTLS)
		return err
	})
}

// openEtcd connects to the metadata, in this process or elsewhere.
func (n *Node) openEtcd(ctx context.Context) (err error) {
	if err := n.retryEtcd(ctx, func() error { return n.embed(ctx) }); err != nil {
		return err
	}
	endpoints := n.Endpoints
	if n.etcd != nil {
		if n.learner, _ = n.etcd.Learner(); n.learner { // it does not serve clients
			if endpoints = n.Grow; len(endpoints) == 0 {
				endpoints = n.etcd.Others()
			}
		}
	}
	err = n.retryEtcd(ctx, func() (err error) { // with a user, dialling includes the login
		n.client, err = n.dialEtcd(ctx, endpoints)
		return err
	})
	if err != nil {
		return err
	}
	n.undo = append(n.undo, n.client.Close)
	if err := n.checkEndpoints(ctx); err != nil {
		return err
	}
	metadata, err := n.openPart(ctx, "meta/", nil)
	if err != nil {
		return err
	}
	n.metadata = newSpread(metadata, n)
	n.undo = append(n.undo, metadata.Close)
	if n.nodesPart, err = n.openPart(ctx, membersPart, metadata); err != nil {
		return err
	}
	n.undo = append(n.undo, n.nodesPart.Close)
	n.registry, err = membership.Open(ctx, n.nodesPart)
	return err
}

// checkEndpoints fails if those that answer are members of different etcds. Requests go to each in turn, so the node could get its number
// from one cluster, and pass for the node with that number in the other.
func (n *Node) checkEndpoints(ctx context.Context) error {
	if len(n.Endpoints) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, memberTime)
	defer cancel()
	clusters := make([]uint64, len(n.Endpoints))
	var asks sync.WaitGroup
	for i, url := range n.Endpoints {
		asks.Go(func() {
			if response, err := n.getAt(ctx, url, n.Prefix+"reach", clientv3.WithSerializable()); err == nil {
				clusters[i] = response.Header.ClusterId
			}
		})
	}
	asks.Wait()
	one := slices.Index(clusters, slices.Max(clusters))
	if other := slices.IndexFunc(clusters, func(id uint64) bool { return id != 0 && id != clusters[one] }); other >= 0 {
		return fmt.Errorf("%s and %s are members of different etcds: name only those of this cluster in etcd_endpoints", n.Endpoints[one], n.Endpoints[other])
	}
	return nil
}

// getAt reads a key through one given member.
func (n *Node) getAt(ctx context.Context, url, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	config := n.etcdConfig([]string{url})
	config.Context = ctx
	client, err := etcdmeta.Dial(config)
	if err != nil {
		return nil, err
	}
	defer func() { _ = client.Close() }()
	return client.Get(ctx, key, options...)
}

// vote promotes a new member of etcd to voter. That comes after join and all else that may refuse the node: it would be missing from the quorum.
func (n *Node) vote(ctx context.Context) error {
	if !n.learner {
		return nil
	}
	if err := n.etcd.Vote(ctx, n.client); err != nil {
		return err
	}
	n.ways.Leave(func() { n.client.SetEndpoints(n.Endpoints...) })
	return nil
}

// ownMember returns the ID of the node's member of etcd; 0: it has none.
func (n *Node) ownMember() (id uint64) {
	if n.etcd != nil {
		_, id = n.etcd.Learner()
	}
	return id
}

// memberOf returns a test for the member of etcd of the node with a name. A member's own name counts only if no node has reported its ID:
// it takes the name from the settings when it starts, even if its node is then refused for that name.
func memberOf(v *membership.View, name string) func(*etcdserverpb.Member) bool {
	return func(m *etcdserverpb.Member) bool {
		for _, node := range v.Nodes {
			if node.Member == m.ID {
				return node.Name == name
			}
		}
		return m.Name == name
	}
}

// checkNamesake refuses to replace a node that has another member of etcd, which would stay as a voter without a node.
func (n *Node) checkNamesake(ctx context.Context, uuid string) error {
	old, _ := n.registry.View().Namesake(membership.Node{Name: n.Name, UUID: uuid})
	if old.Member == 0 || old.Member == n.ownMember() {
		return nil
	}
	list, err := n.client.MemberList(ctx)
	if err != nil {
		return fmt.Errorf("listing the members of etcd: %w", err)
	}
	if slices.ContainsFunc(list.Members, hasID(old.Member)) {
		return fmt.Errorf("the node called %s at %s is a member of etcd: give this one another node_name or, if that one is lost, "+
			"run rabbitmqctl forget_cluster_node %[1]s on another node", n.Name, old.Address)
	}
	return nil
}

func hasID(id uint64) func(*etcdserverpb.Member) bool {
	return func(m *etcdserverpb.Member) bool { return m.ID == id }
}

// readdress updates the address of the node's member of etcd. With a list of members in the settings, that list determines the addresses.
func (n *Node) readdress(ctx context.Context) error {
	if !n.OwnsEtcd() {
		return nil
	}
	return n.Embed.Readdress(ctx, n.client, n.ownMember())
}

func (n *Node) dialEtcd(ctx context.Context, endpoints []string) (*clientv3.Client, error) {
	if err := etcdmeta.Probe(ctx, endpoints, n.EtcdTLS); err != nil {
		return nil, err
	}
	config := n.etcdConfig(endpoints)
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(n.ways.Dial)}
	return etcdmeta.Dial(config)
}

func (n *Node) etcdConfig(endpoints []string) clientv3.Config {
	return clientv3.Config{
		Endpoints: endpoints, TLS: n.EtcdTLS, Username: n.EtcdUser, Password: n.EtcdPassword,
		DialTimeout: 5 * time.Second, DialKeepAliveTime: 2 * time.Second, DialKeepAliveTimeout: 2 * time.Second,
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dialDirectly)},
	}
}

// etcdMembers implements etcdmeta.Options.Members. For an external etcd, only the endpoints in the settings are used.
func (n *Node) etcdMembers(ctx context.Context) clientv3.Config {
	if n.Embed == nil {
		return n.etcdConfig(n.Endpoints)
	}
	urls, _ := etcdmeta.ClientURLs(ctx, n.client) // none, if it has stopped answering
	return n.etcdConfig(urls)
}

// embed starts the member in this process, if there is to be one.
func (n *Node) embed(ctx context.Context) error {
	if n.Embed == nil {
		return nil
	}
	if err := n.checkEtcdAddress(); err != nil {
		return err
	}
	if len(n.Grow) > 0 && n.Embed.Fresh() { // at later starts, those addresses may belong to another cluster
		late := time.AfterFunc(3*openLeast, func() { // etcd admits nobody for 5 s after the last member has connected
			n.Logger.Warn().Msgf("the node waits to become a member of etcd at %s: nodes get in one at a time, and only while the members that run "+
				"would be a majority of one more, so all of three: start or forget those that are down. "+
				"If that cluster is lost, recover it with warren cluster recover, or empty this node's data directory", strings.Join(n.Grow, ", "))
		})
		defer late.Stop()
		client, err := n.dialEtcd(ctx, n.Grow)
		if err != nil {
			return err
		}
		err = n.Embed.Grow(ctx, client)
		_ = client.Close()
		if err != nil {
			return err
		}
	}
	n.Embed.Joining = len(n.Grow) > 0 // even if a failed look at its data has skipped Grow: etcd would found a second cluster
	n.Embed.Guard, n.Embed.Failed = sparing, n.Logs.Fatal
	if n.TLS != nil {
		n.Embed.TLS.Certificate = n.TLS.GetCertificate
	}
	etcd, err := etcdmeta.Embed(ctx, *n.Embed)
	if err != nil {
		return err
	}
	n.etcd = etcd
	n.undo = append(n.undo, func() error { n.etcd.Close(); return nil })
	return nil
}

// sparing keeps a flood of connections to a cluster port from using up the file descriptors that are reserved for data.
func sparing(l *net.TCPListener) net.Listener { return &limits.Sparing{TCPListener: l} }

// EtcdURLs are where a node that joins finds etcd.
func (n *Node) EtcdURLs(ctx context.Context) []string {
	if n.Embed == nil {
		return n.Endpoints
	}
	urls, err := etcdmeta.ClientURLs(ctx, n.client)
	if err != nil {
		n.Logger.Warn().Err(err).Msg("joining nodes are given only this node's etcd endpoint")
		return n.Endpoints
	}
	return urls
}

// EmbeddedURLs are where the voters of etcd are that run in nodes, sorted; none if etcd is external, or does not answer.
func (n *Node) EmbeddedURLs(ctx context.Context) (urls []string) {
	list, err := n.client.MemberList(ctx)
	if err != nil {
		return nil
	}
	v := n.registry.View()
	for _, node := range v.Nodes {
		for _, m := range list.Members {
			if memberOf(v, node.Name)(m) && !m.IsLearner {
				urls = append(urls, m.ClientURLs...)
			}
		}
	}
	slices.Sort(urls)
	return urls
}

// Addresses are where the other nodes listen for nodes.
func (n *Node) Addresses() (list []string) {
	for id, node := range n.registry.View().Nodes {
		if id != n.Self.ID {
			list = append(list, node.Address)
		}
	}
	return list
}
