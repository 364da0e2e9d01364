package clustered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
)

// Last is what a node knew of its cluster when it stopped. It is empty for a node that has not run.
type Last struct {
	Others map[string]string   // addresses of the other nodes, by name
	etcd   []string            // URLs of etcd
	voters map[uint64][]uint64 // of the groups here
}

// Last returns what a node that is about to stop needs to leave its cluster later.
func (n *Node) Last() Last {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTime)
	defer cancel()
	last := Last{Others: map[string]string{}, etcd: n.EtcdURLs(ctx), voters: map[uint64][]uint64{}}
	for id, node := range n.registry.View().Nodes {
		if id != n.Self.ID {
			last.Others[node.Name] = node.Address
		}
	}
	for _, s := range n.host.Status() {
		last.voters[s.Group] = s.Voters
	}
	return last
}

// OwnsEtcd reports whether the node's member of etcd has founded or joined the cluster, and so leaves with the node. Otherwise the settings
// name the node's cluster.
func (o *Options) OwnsEtcd() bool { return o.Embed != nil && o.Embed.Members == "" }

// Depart takes a stopped node out of its cluster, unless the others need it. Its data directory stays as it is. mayGo is the last check; it
// gets the addresses of the other nodes.
func Depart(ctx context.Context, o Options, last Last, mayGo func(others []string) error) error {
	o.Anew = func(error) {} // nothing runs that would have to restart
	n, urls := newNode(o), slices.Concat(last.etcd, o.Grow)
	switch fresh := o.OwnsEtcd() && o.Embed.Fresh(); {
	case fresh && !hasWitness(o.Dir): // it never joined
		return nil
	case !fresh && !Removed(ctx, o, last):
		err := n.depart(ctx, last, mayGo)
		removed, is := errors.AsType[*etcdmeta.RemovedError](err)
		if !is {
			return err
		}
		urls = append(urls, removed.Others...)
	}
	return n.departWithoutMember(ctx, urls, last, mayGo)
}

func cannotAsk(why error) error {
	return fmt.Errorf("the cluster cannot be asked whether it needs this node: %w; force_reset does not ask", why)
}

// depart opens etcd, leaves the cluster, and closes the node.
func (n *Node) depart(ctx context.Context, last Last, mayGo func(others []string) error) (err error) {
	defer func() { err = errors.Join(err, n.Close()) }()
	if err := n.openStopped(ctx); err != nil {
		return err
	}
	if len(n.Addresses()) == 0 && n.OwnsEtcd() { // the cluster ends with it
		return nil
	}
	if id := n.Self.ID; id != 0 {
		if err := errors.Join(n.awaitDispensable(ctx, id, last.voters), n.checkOtherMembers(ctx), mayGo(n.Addresses())); err != nil {
			return err
		}
		if err := n.registry.Forget(ctx, id); err != nil {
			return err
		}
	}
	return n.removeOwnMember(ctx)
}

// departWithoutMember is depart through the members of etcd at urls, for a node whose own is removed or has no data. The cluster may still
// need that node: warren cluster recover removes the members of all other survivors.
func (n *Node) departWithoutMember(ctx context.Context, urls []string, last Last, mayGo func(others []string) error) (err error) {
	o := n.Options
	if o.Embed, o.Endpoints = nil, n.otherURLs(urls); len(o.Endpoints) == 0 {
		return cannotAsk(fmt.Errorf("%s has no data of etcd, and no other member is known", n.Embed.Dir))
	}
	outside := newNode(o)
	defer func() { err = errors.Join(err, outside.Close()) }()
	if err := outside.openStopped(ctx); err != nil || outside.Self.ID == 0 { // 0: it is forgotten
		return err
	}
	if err := errors.Join(outside.awaitDispensable(ctx, outside.Self.ID, last.voters), mayGo(outside.Addresses())); err != nil {
		return fmt.Errorf("%w. This node has lost its member of etcd, as after warren cluster recover: to start it, remove only %s, "+
			"run warren cluster join with a new token, and leave out etcd_members", err, n.Embed.Dir)
	}
	v := outside.registry.View()
	own := memberOf(v, cmp.Or(v.Nodes[outside.Self.ID].Name, n.Name))
	if _, err := etcdmeta.RemoveMember(ctx, outside.client, own, true); err != nil { // first: once forgotten, the name may be another node's
		return err
	}
	return outside.registry.Forget(ctx, outside.Self.ID)
}

// openStopped reads the cluster's records for a node that does not run, and sets Self.ID, which is 0 unless the cluster knows the node.
func (n *Node) openStopped(ctx context.Context) error {
	uuid, err := identity(n.Dir)
	if err != nil {
		return err
	}
	if err := n.openEtcd(ctx); err != nil {
		return cannotAsk(err)
	}
	n.endLeftovers(ctx, uuid)
	if err := n.nodesPart.AwaitExpiry(ctx); err != nil { // dead nodes must not count towards a majority
		return err
	}
	n.Self.ID = n.registry.View().Identify(uuid)
	return nil
}

// Removed reports whether the others have removed a stopped node's member of etcd from their cluster.
func Removed(ctx context.Context, o Options, last Last) bool {
	return o.OwnsEtcd() && newNode(o).removed(ctx, slices.Concat(last.etcd, o.Grow))
}

// settleTime is how long the others get to record what they could not while etcd lacked this node's member.
const settleTime = 3 * time.Second

func (n *Node) awaitDispensable(ctx context.Context, node uint64, voters map[uint64][]uint64) (err error) {
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	_, _ = n.registry.Await(ctx, func(v *membership.View) bool { // on timeout, err has the reason
		err = dispensable(v, node, voters)
		return err == nil
	})
	return err
}

// dispensable fails unless every group can continue without a node, with its planned members, its recorded voters, and those that the
// node last saw.
func dispensable(v *membership.View, node uint64, voters map[uint64][]uint64) error {
	for _, id := range slices.Sorted(maps.Keys(v.Groups)) {
		g := v.Groups[id]
		if g.Reserve == node && !v.Alive[g.Kept] {
			return fmt.Errorf("this node may have the last copy of group %d: start %s or, if that is lost, start this node and run recover_group",
				id, v.Nodes[g.Kept].Name)
		}
		mayVote := voters == nil && slices.Contains(g.Former, node) // it has not run, so it does not know how far the move is
		if mayVote || g.From == node || needs(v, g.Members, node) || needs(v, g.Voters, node) || needs(v, voters[id], node) {
			return fmt.Errorf("group %d would lose its only copy or its majority with this node: start it and any node that is down, "+
				"and move its queues away first (rabbitmq-queues shrink %s)", id, v.Nodes[node].Name)
		}
	}
	return nil
}

// needs reports whether a node is one of the members, and they have no live majority without it.
func needs(v *membership.View, members []uint64, node uint64) bool {
	others := slices.DeleteFunc(slices.Clone(members), func(id uint64) bool { return id == node })
	return len(others) < len(members) && 2*v.Living(others) <= len(members)
}

// askTime is how long the other members of etcd have to list the members.
const askTime = 2 * time.Second

// removed reports whether the other members have removed this node's member, which then would not start.
func (n *Node) removed(ctx context.Context, urls []string) bool {
	if urls = n.otherURLs(urls); len(urls) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	client, err := n.dialEtcd(ctx, urls)
	if err != nil {
		return false
	}
	defer func() { _ = client.Close() }()
	list, err := client.MemberList(ctx)
	return err == nil && !slices.ContainsFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.Name == n.Name })
}

// otherURLs returns the URLs of etcd, each once, without that of this node's member.
func (n *Node) otherURLs(urls []string) []string {
	urls = slices.Compact(slices.Sorted(slices.Values(urls)))
	return slices.DeleteFunc(urls, func(url string) bool { return url == n.Embed.Endpoint() })
}

// checkOtherMembers fails if etcd cannot do without this node's member. It would refuse the removal only after the node had left.
func (n *Node) checkOtherMembers(ctx context.Context) error {
	if !n.OwnsEtcd() || n.learner {
		return nil
	}
	return etcdmeta.CheckWithout(ctx, n.client, n.ownMember())
}

// removeOwnMember takes this node's member out of etcd, which refuses that for some seconds after members have connected.
func (n *Node) removeOwnMember(ctx context.Context) error {
	if !n.OwnsEtcd() {
		return nil
	}
	urls := n.EtcdURLs(ctx)
	for {
		once, cancel := context.WithTimeout(ctx, askTime)
		_, err := n.client.MemberRemove(once, n.ownMember())
		cancel()
		if err == nil || n.removed(ctx, urls) { // a removed member may stop before it answers
			return nil
		}
		select {
		case <-time.After(waitPause):
		case <-ctx.Done():
			return fmt.Errorf("the node has left the cluster, but is still a member of etcd: %w; repeat the command", err)
		}
	}
}
