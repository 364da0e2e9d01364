package clustered

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/placement"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// clusterAPI returns the cluster's interface for the broker's HTTP API.
func (n *Node) clusterAPI() cluster.Cluster {
	return cluster.Cluster{
		Nodes: n.nodes, Groups: n.members, Wanted: n.wanted, Reach: n.reach, SurveyEtcd: n.surveyEtcd, Unreadable: n.registry.Unreadable, Expiry: n.expiry, EtcdExpiry: n.etcdExpiry,
		Forget: n.forget, ForgetRest: n.forgetRest, Drain: n.drain, Vacate: n.vacate, SetMember: n.setMember, Transfer: n.transfer, Renew: n.renew,
		Thawed: n.current.rights.Thawed, Bypassed: n.network.Bypassed, Standby: n.standby, ReadCopy: n.readCopy, EtcdNodes: n.etcdNodes, Addr: n.bound,
		LacksRoom: n.host.LacksRoom, Relays: n.network.Relays,
		Rebalance: func() int { return n.rebalance(func(uint64) bool { return true }) },
		RebalanceGroups: func(groups []uint64) int {
			return n.rebalance(func(id uint64) bool { return slices.Contains(groups, id) })
		},
	}
}

// reach checks that the cluster's metadata can be reached. If certificates are the reason why not, it says so: etcd's client only times out.
func (n *Node) reach(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	probed := make(chan error, 1)
	probe := time.AfterFunc(probeAfter, func() { probed <- etcdmeta.Probe(ctx, n.client.Endpoints(), n.EtcdTLS) })
	_, err := n.client.Get(ctx, n.Prefix+"reach")
	if probe.Stop() || err == nil {
		return n.advise(err)
	}
	return n.advise(cmp.Or(<-probed, err))
}

// probeAfter is how long reach waits for etcd before it also looks at the certificates.
const probeAfter = 200 * time.Millisecond

// etcdExpiry returns when the certificate that the node shows to etcd expires; zero if there is none, or it is the cluster certificate.
func (n *Node) etcdExpiry() (end time.Time) {
	if n.EtcdTLS == nil || n.EtcdTLS.GetClientCertificate == nil {
		return end
	}
	c, err := n.EtcdTLS.GetClientCertificate(&tls.CertificateRequestInfo{})
	if own, _ := n.expiry(); err != nil || c.Leaf == nil || c.Leaf.NotAfter.Equal(own) {
		return end
	}
	return c.Leaf.NotAfter
}

// Bounds of etcd's database.
const (
	usualQuota = 2 << 30 // assumed for an etcd that does not report its quota
	crowdedAt  = 0.8     // the fraction of the quota from which to warn
)

// surveyEtcd implements cluster.Cluster.SurveyEtcd. It asks all endpoints at once: one that is down uses up the time.
func (n *Node) surveyEtcd(ctx context.Context) (crowding string, silent []string) {
	endpoints := n.client.Endpoints()
	answers, late := make([]*clientv3.StatusResponse, len(endpoints)), make([]bool, len(endpoints))
	var asking sync.WaitGroup
	for i, endpoint := range endpoints {
		asking.Go(func() {
			answers[i], _ = n.client.Status(ctx, endpoint) // a refusal is a sign of life
			late[i] = answers[i] == nil && ctx.Err() != nil
		})
	}
	external := n.Embed == nil && len(n.EmbeddedURLs(ctx)) == 0 && ctx.Err() == nil // embedded members are reported with their nodes
	asking.Wait()
	for i, endpoint := range endpoints {
		if external && late[i] && slices.Contains(late, false) {
			silent = append(silent, endpoint)
		}
	}
	return crowded(answers), silent
}

// crowded returns a warning if a member of etcd is full or nearly full; otherwise "".
func crowded(answers []*clientv3.StatusResponse) string {
	for _, status := range answers {
		if status == nil {
			continue
		}
		if slices.ContainsFunc(status.Errors, func(alarm string) bool { return strings.Contains(alarm, "NOSPACE") }) {
			return "its database is full, and takes no changes"
		}
		if quota := cmp.Or(status.DbSizeQuota, usualQuota); float64(status.DbSize) > crowdedAt*float64(quota) {
			return fmt.Sprintf("its database has %d MiB of the %d that it may have, and then takes no changes", status.DbSize>>20, quota>>20)
		}
	}
	return ""
}

// expiry returns when the node's cluster certificate expires, and when that of its authority does.
func (n *Node) expiry() (own, authority time.Time) {
	if n.TLS == nil || n.TLS.GetCertificate == nil {
		return own, authority
	}
	c, err := n.TLS.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil || c.Leaf == nil {
		return own, authority
	}
	if len(c.Certificate) > 1 { // Warren's own are followed by the authority's
		if signer, err := x509.ParseCertificate(c.Certificate[1]); err == nil {
			authority = signer.NotAfter
		}
	}
	return c.Leaf.NotAfter, authority
}

// forgetTries is how often forget asks etcd: the route there may have led through the node that was just stopped.
const forgetTries = 3

// forget removes a dead node from the cluster, and its member from etcd if that is embedded.
func (n *Node) forget(ctx context.Context, id uint64) error {
	v := n.registry.View()
	name := v.Nodes[id].Name
	err := n.registry.Forget(ctx, id)
	for tries := 1; errors.Is(err, meta.ErrUnavailable) && tries < forgetTries; tries++ {
		err = n.registry.Forget(ctx, id)
	}
	if _, known := n.registry.View().Nodes[id]; err != nil && (known || name == "") { // an unanswered attempt may have succeeded
		return err
	}
	n.Logger.Warn().Uint64("forgotten", id).Str("name", name).Msg("a node was forgotten")
	is := memberOf(v, name)
	if n.Embed == nil { // etcd may be external, where names mean nothing
		if v.Nodes[id].Member == 0 {
			return nil
		}
		is = hasID(v.Nodes[id].Member)
	}
	if _, err := etcdmeta.RemoveMember(ctx, n.client, is, false); err != nil {
		return fmt.Errorf("node %s is forgotten, but may still be a member of etcd: %w; repeat the command", name, err)
	}
	return nil
}

// forgetRest removes the member of etcd of a node that is not in the cluster: one that never joined, or was only partly forgotten.
func (n *Node) forgetRest(ctx context.Context, name string, forgotten bool) (found bool, err error) {
	if n.Embed == nil {
		return false, nil
	}
	if found, err = etcdmeta.RemoveMember(ctx, n.client, memberOf(n.registry.View(), name), !forgotten); found && err == nil {
		n.Logger.Warn().Str("name", name).Msg("a member of etcd that had no node was removed")
	}
	return found, err
}

// etcdNodes implements cluster.Cluster.EtcdNodes.
func (n *Node) etcdNodes(ctx context.Context, member string) (ids []uint64) {
	if n.Embed != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, openLeast)
	defer cancel()
	list, err := n.client.MemberList(ctx) // an external etcd may refuse
	v := n.registry.View()
	if err != nil || !slices.ContainsFunc(list.Members, memberOf(v, member)) {
		return nil
	}
	for id, node := range v.Nodes {
		if v.Alive[id] && slices.ContainsFunc(list.Members, memberOf(v, node.Name)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// markDrained marks this node as drained, but leaves its clients connected.
func (n *Node) markDrained() {
	if n.registry.View().Drained[n.Self.ID] || !n.givingWay.CompareAndSwap(false, true) {
		return
	}
	n.runs.Go(func() {
		defer n.givingWay.Store(false)
		ctx, cancel := context.WithTimeout(context.Background(), leaveTime)
		defer cancel()
		if err := n.registry.Drain(ctx, n.Self.ID, true); err != nil {
			n.Logger.Warn().Err(err).Msg("the drained state of this node could not be recorded")
		}
	})
}

// errNotServing is returned for operations that need a running broker.
var errNotServing = errors.New("the node is about to start or to end")

// drain makes this node give up its leaderships, its clients and the groups of which it has the only copy, or ends that state.
func (n *Node) drain(ctx context.Context, on bool) error {
	if err := n.registry.Drain(ctx, n.Self.ID, on); err != nil {
		return err
	}
	if on {
		err := errors.Join(n.evacuate(ctx), n.giveAway(ctx))
		n.handOver(ctx) // including groups just given away, and those from a node that did not know yet
		return err
	}
	b := n.broker.Load()
	if b == nil {
		return errNotServing
	}
	return b.ResumeListeners(ctx)
}

// vacate records whether a node is to give up its members, and waits until the controller has placed the groups accordingly.
func (n *Node) vacate(ctx context.Context, id uint64, on bool) error {
	ctx, cancel := context.WithTimeout(ctx, giveAwayTime)
	defer cancel()
	if err := n.registry.Vacate(ctx, id, on); err != nil {
		return err
	}
	for {
		if v := n.registry.View(); v.Vacated[id] == on && len(placement.Assign(v, n.wishes())) == 0 {
			return nil
		}
		select {
		case <-time.After(handOverEvery):
		case <-ctx.Done():
			return errors.New("the request is noted, but the groups have not been placed anew yet: see list_groups")
		}
	}
}

// giveAwayTime bounds giveAway, which polls as often as handOver.
const giveAwayTime = 20 * time.Second

// giveAway waits until the controller has given other nodes the groups that only this node had. An error lists those that remain. If no
// node can take them, it does not wait.
func (n *Node) giveAway(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, giveAwayTime)
	defer cancel()
	ticker := time.NewTicker(handOverEvery)
	defer ticker.Stop()
	for {
		v := n.registry.View()
		alone := slices.DeleteFunc(v.Alone(n.Self.ID), func(id uint64) bool { return n.awaitsInVain(v, id) })
		if len(alone) == 0 {
			return nil
		}
		if !n.hasTaker(v) {
			n.Logger.Warn().Uints64("groups", alone).Msg("nobody can take what this node alone has: it must not be lost")
			return nil
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("the node is drained, but still the only one that has all of these groups: %v; see list_groups before you stop it", alone)
		}
	}
}

// awaitsInVain reports whether this node is only the target of a group's move, which cannot go on while its sources are down.
func (n *Node) awaitsInVain(v *membership.View, group uint64) bool {
	if voters, _, _ := n.host.Members(group); slices.Contains(voters, n.Self.ID) { // the record may lag
		return false
	}
	g := v.Groups[group]
	return g.From != 0 && g.From != n.Self.ID && !v.Alive[g.From] || g.Awaits(n.Self.ID) && 2*v.Living(g.Voters) <= len(g.Voters)
}

// hasTaker reports whether another node can take this node's groups.
func (n *Node) hasTaker(v *membership.View) bool {
	for id, other := range v.Nodes {
		if id != n.Self.ID && other.Backend && v.Alive[id] && !v.Spared(id) {
			return true
		}
	}
	return false
}

// evacuate hands over this node's leaderships, and closes its client connections. New clients are accepted until the last moment: balancers
// cut all connections to a node that refuses new ones, and clients would not learn the reason.
func (n *Node) evacuate(ctx context.Context) error {
	b := n.broker.Load()
	if b == nil {
		return errNotServing
	}
	n.handOver(ctx)
	err := b.SuspendListeners()
	closed := b.CloseConnections(broker.Maintenance)
	n.Logger.Warn().Int("connections", closed).Msg("this node is drained: it leads nothing, and takes no clients until it is revived or started again")
	return err
}

// transfer makes another member the preferred leader of a group.
func (n *Node) transfer(ctx context.Context, group, to uint64) error {
	if err := n.registry.Prefer(ctx, group, to); err != nil {
		return err
	}
	if _, _, leader := n.host.Members(group); leader == n.Self.ID && to != n.Self.ID {
		return n.host.Transfer(group, to)
	}
	return nil // the current leader sees the preference, and hands over
}

// rebalance hands over those of the wanted groups that other nodes should lead, waits briefly for that, and returns how many.
func (n *Node) rebalance(wanted func(group uint64) bool) int {
	v := n.registry.View()
	leaders := placement.Leaders(v)
	var moved []uint64
	for _, s := range n.host.Status() {
		to := leaders[s.Group]
		due := wanted(s.Group) && s.Leader == n.Self.ID && to != n.Self.ID && v.Alive[to] && !placement.NeedsItsLeader(v, &s)
		if due && follows(&s, to) && n.host.Transfer(s.Group, to) == nil {
			moved = append(moved, s.Group)
		}
	}
	underWay := func(group uint64) bool {
		_, _, leader := n.host.Members(group)
		return leader != leaders[group]
	}
	for began := time.Now(); slices.ContainsFunc(moved, underWay) && time.Since(began) < handOverAgain; {
		time.Sleep(handOverEvery)
	}
	return len(moved)
}

// handOverTime bounds handOver, and handOverEvery is how often it polls.
const (
	handOverTime  = 5 * time.Second
	handOverEvery = 20 * time.Millisecond
	handOverLook  = 1500 * time.Millisecond // how long to wait for members of unknown state: a new leader checks once a second
	handOverAgain = time.Second             // when the transfer of a group that is still led here is retried
)

// handOver transfers all of this node's leaderships to other members, and waits until these lead. A group that no member can take stays.
func (n *Node) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	ticker := time.NewTicker(handOverEvery)
	defer ticker.Stop()
	asked := map[uint64]time.Time{}
	for began := time.Now(); n.handOverOnce(asked, time.Since(began) < handOverLook) > 0; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			n.Logger.Warn().Msg("not all groups were handed over in time")
			return
		}
	}
	if len(asked) > 0 {
		n.Logger.Info().Int("groups", len(asked)).Msg("the leaderships are handed over")
	}
}

// handOverOnce starts the transfers that are due, and returns how many groups are led here that others can take. If waits is set, it also
// counts those that others may be able to take in a moment.
func (n *Node) handOverOnce(asked map[uint64]time.Time, waits bool) (left int) {
	v := n.registry.View()
	for _, s := range n.host.Status() {
		if s.Leader != n.Self.ID {
			continue
		}
		to, best := uint64(0), uint64(0)
		for _, p := range s.Peers {
			if v.Alive[p.Node] && !v.Spared(p.Node) && follows(&s, p.Node) && p.Match >= best {
				to, best = p.Node, p.Match
			}
		}
		if to == 0 {
			if waits && slices.ContainsFunc(s.Voters, func(id uint64) bool { return id != n.Self.ID && v.Alive[id] && !v.Spared(id) }) {
				left++
			}
			continue
		}
		left++
		if time.Since(asked[s.Group]) >= handOverAgain && n.host.Transfer(s.Group, to) == nil {
			asked[s.Group] = time.Now()
		}
	}
	return left
}

// leaveTime bounds notifying the other nodes: etcd may be unavailable.
const leaveTime = time.Second

// leave hands over this node's leaderships before it stops.
func (n *Node) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTime)
	defer cancel()
	if err := n.registry.Leave(ctx, n.Self.ID); err != nil {
		n.Logger.Debug().Err(err).Msg("the others are not told that this node ends")
	}
	if n.upgrade.Format() < format.V3 { // it may be rolled back to the first release
		if err := n.registry.DrainUntilGone(ctx, n.Self.ID); err != nil {
			n.Logger.Warn().Err(err).Msg("the node stays drained if it is rolled back: run rabbitmq-upgrade revive then")
		}
	}
	n.handOver(context.Background())
	ctx, cancel = context.WithTimeout(context.Background(), leaveTime)
	defer cancel()
	n.mark(ctx) // so that any earlier copy of the directory is recognised as old
}

// follows reports whether a member is a voter, is being replicated to, and has started.
func follows(s *raftlog.Status, node uint64) bool {
	return slices.Contains(s.Voters, node) && slices.ContainsFunc(s.Peers, func(p raftlog.Peer) bool {
		return p.Node == node && p.State == "StateReplicate" && !p.Starting
	})
}

// nodes returns all nodes, sorted by name.
func (n *Node) nodes() []cluster.Node {
	v := n.registry.View()
	list := make([]cluster.Node, 0, len(v.Nodes))
	for _, id := range slices.Sorted(maps.Keys(v.Nodes)) {
		of := v.Nodes[id]
		list = append(list, cluster.Node{
			ID: id, Name: of.Name, Address: of.Address, Zone: of.Zone, Holds: of.Backend, Alive: v.Alive[id] || id == n.Self.ID,
			Drained: v.Drained[id], Protocol: of.Protocol, FirstRelease: of.Knows < format.V3,
		})
	}
	slices.SortStableFunc(list, func(a, b cluster.Node) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// members returns the status of the groups that have a member here.
func (n *Node) members() (list []cluster.GroupMember) {
	progress := map[uint64]raftlog.Progress{}
	for _, p := range n.host.Progress() {
		progress[p.Group] = p
	}
	for _, s := range n.host.Status() {
		g := cluster.GroupMember{
			Group: s.Group, Era: s.Era, LastTerm: s.LastTerm, Leader: s.Leader, Term: s.Term, Voters: s.Voters, Learners: s.Learners, Last: s.Last, Committed: s.Committed,
			Applied: progress[s.Group].Applied, Written: progress[s.Group].Written, Snapshot: progress[s.Group].Snapshot,
		}
		for _, p := range s.Peers {
			behind := p.Behind || p.State == "StateSnapshot"
			g.Peers = append(g.Peers, cluster.GroupPeer{Node: p.Node, Match: p.Match, State: p.State, SilentMs: p.Silent.Milliseconds(), Behind: behind})
		}
		list = append(list, g)
	}
	slices.SortFunc(list, func(a, b cluster.GroupMember) int { return int(a.Group) - int(b.Group) })
	return list
}

// wanted returns the desired state of each group.
func (n *Node) wanted() map[uint64]cluster.GroupWish {
	v, holders := n.registry.View(), 0
	for _, of := range v.Nodes {
		if of.Backend {
			holders++
		}
	}
	groups := map[uint64]cluster.GroupWish{}
	for id, g := range v.Groups {
		size := cmp.Or(g.Size, n.size(0))
		wish := cluster.GroupWish{Members: g.Members, Former: g.Former, Size: size, Reachable: placement.Reachable(size, holders), Alone: g.From, Era: g.Era, Kept: g.Kept, Reserve: g.Reserve}
		if len(g.Members) == 1 && wish.Alone == 0 {
			wish.Alone = g.Members[0]
		}
		groups[id] = wish
	}
	return groups
}
