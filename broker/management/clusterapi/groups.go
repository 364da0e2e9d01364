package clusterapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology"
)

// lagMax is how many entries a member may be behind and still count as up to date. silentMax is how long it may be silent, in milliseconds.
const (
	lagMax    = 1000
	silentMax = 2000
)

func (s *API) refusedHere(context.Context, struct{}) ([]uint64, error) {
	if s.Nodes.Single() || s.Nodes.Refused == nil {
		return nil, nil
	}
	return s.Nodes.Refused(), nil
}

func (s *API) groupsHere(context.Context, struct{}) ([]cluster.GroupMember, error) {
	if s.Nodes.Single() {
		return nil, nil
	}
	return s.Nodes.Groups(), nil
}

// groupView is the merged view of a group, from the reports of all its members.
type groupView struct {
	id         uint64
	leader     uint64 // 0: no leader
	term       uint64
	wanted     cluster.GroupWish
	members    map[uint64]*memberView // desired and actual members
	refused    []uint64               // the nodes that reject new work for it
	mute       []uint64               // members whose nodes are alive but did not answer
	damaged    []uint64               // members that cannot lead, because their copies are damaged; see recordDisks
	ahead      bool                   // a running node has a copy of a newer era than wanted
	sourceDown bool                   // the only node certain to have all its data is down; it may be no member
}

// memberView is a member of a group.
type memberView struct {
	cluster.GroupMember        // its own report
	answers             bool   // it has reported
	shortOfSpace        bool   // its node has, or is near, a disk alarm; see recordDisks
	voter               bool   // according to the leader, or else the member with the newest term
	drained             bool   // its node is about to be stopped
	removed             bool   // its node is no longer in the cluster
	state               string // follower, leader, learner, silent, down, absent
	lag                 uint64 // entries that it does not have yet
	behind              bool   // see cluster.GroupPeer
	unaware             bool   // it counts other voters than the leader, so an election may fail
	silentMs            int64
}

// groupViews returns the views of all groups of the cluster. Every node is asked once.
func (s *API) groupViews(ctx context.Context) []*groupView {
	if s.Nodes.Single() {
		return nil
	}
	var refused map[uint64][]uint64
	var asking cluster.TaskGroup
	asking.Go(func() { refused = s.askRefused.All(ctx, struct{}{}) })
	said := s.askGroups.All(ctx, struct{}{})
	asking.Wait()
	alive, drained := map[uint64]bool{}, map[uint64]bool{}
	for _, n := range s.Nodes.Nodes() {
		alive[n.ID], drained[n.ID] = n.Alive, n.Drained
	}
	var list []*groupView
	wanted := s.Nodes.Wanted()
	for _, id := range slices.Sorted(maps.Keys(wanted)) {
		g := viewGroup(id, wanted[id], said, alive)
		for _, node := range slices.Sorted(maps.Keys(refused)) {
			if slices.Contains(refused[node], id) {
				g.refused = append(g.refused, node)
			}
		}
		for node, m := range g.members {
			_, known := alive[node]
			m.drained, m.removed = drained[node], !known
		}
		g.recordMute(said, alive)
		list = append(list, g)
	}
	return list
}

// recordMute records the members whose nodes are alive but did not answer.
func (g *groupView) recordMute(said map[uint64][]cluster.GroupMember, alive map[uint64]bool) {
	for node := range g.members {
		if _, answers := said[node]; alive[node] && !answers {
			g.mute = append(g.mute, node)
		}
	}
}

// viewGroup merges the nodes' reports on a group. The leader of the newest term is the authoritative source.
func viewGroup(id uint64, wanted cluster.GroupWish, said map[uint64][]cluster.GroupMember, alive map[uint64]bool) *groupView {
	g := &groupView{id: id, wanted: wanted, members: map[uint64]*memberView{}, sourceDown: wanted.Alone != 0 && !alive[wanted.Alone]}
	for _, node := range wanted.Members {
		g.members[node] = &memberView{state: "absent"}
	}
	best, bestLeads, newest := cluster.GroupMember{}, false, uint64(0)
	for node, groups := range said {
		for _, m := range groups {
			g.ahead = g.ahead || m.Group == id && m.Era > wanted.Era && len(m.Voters) > 0
			if m.Group != id || m.Era != wanted.Era { // reports from an earlier era are irrelevant
				continue
			}
			g.members[node] = &memberView{GroupMember: m, answers: true, state: "follower"}
			newest = max(newest, m.Term)
			knowsMore := m.Leader == node || !bestLeads && newerLog(&m, &best)
			if len(m.Voters) > 0 && (m.Term > best.Term || m.Term == best.Term && knowsMore) { // an empty member knows only the term
				best, bestLeads = m, m.Leader == node
			}
			if m.Leader == node && m.Term >= g.term {
				g.leader, g.term = node, m.Term
			}
		}
	}
	g.term = newest
	if len(best.Voters) == 0 { // the targets of a move have received nothing yet
		g.addSources(alive, append([]uint64{wanted.Alone}, wanted.Former...)...)
	}
	if g.leader == 0 {
		g.addSources(alive, wanted.Reserve)
	}
	g.classify(&best, alive)
	return g
}

// addSources adds nodes that may have a copy without being members, unless they have left the cluster.
func (g *groupView) addSources(alive map[uint64]bool, nodes ...uint64) {
	for _, node := range nodes {
		if _, known := alive[node]; known && g.members[node] == nil {
			g.members[node] = &memberView{state: "absent"}
		}
	}
}

// classify sets the state of each member.
func (g *groupView) classify(best *cluster.GroupMember, alive map[uint64]bool) {
	for _, node := range slices.Concat(best.Voters, best.Learners) {
		if g.members[node] == nil {
			g.members[node] = &memberView{state: "absent"}
		}
	}
	for node, m := range g.members {
		m.voter = slices.Contains(best.Voters, node)
		m.unaware = g.leader != 0 && m.voter && m.holds() && !sameNodes(m.Voters, best.Voters)
		if m.answers && m.Last < best.Last {
			m.lag = best.Last - m.Last
		}
		for _, p := range best.Peers {
			if p.Node != node {
				continue
			}
			m.silentMs, m.behind = p.SilentMs, p.Behind
			lag := best.Last - min(p.Match, best.Last)
			if m.answers && m.Leader == g.leader && m.Term == g.term {
				// A new leader does not know the member's progress yet, and the member's report may be a second older than the leader's.
				m.silentMs, lag = 0, min(lag, m.lag)
			}
			m.lag = lag
		}
		switch {
		case !alive[node]:
			m.state = "down"
		case node == g.leader:
			m.state = "leader"
		case slices.Contains(best.Learners, node), !m.voter && m.answers && len(best.Voters) > 0 && slices.Contains(g.wanted.Members, node):
			m.state = "learner" // or is about to be one
		case m.silentMs > silentMax:
			m.state = "silent"
		case m.voter && m.answers && !m.holds(): // its copy is being replaced; a small lag may still be many bytes
			m.state = "learner"
		}
	}
}

func sameNodes(a, b []uint64) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// serves reports whether a member is a working voter that is nearly up to date.
func (m *memberView) serves() bool {
	return m.voter && (m.state == "leader" || m.state == "follower") && !m.lags()
}

// lags reports whether a member lacks many entries, large ones, or a change of the voters.
func (m *memberView) lags() bool { return m.lag > lagMax || m.behind && m.lag > 0 || m.unaware }

// status summarises a group as ok, no leader, below strength or lagging.
func (g *groupView) status() string {
	if g.leader == 0 {
		return "no leader"
	}
	lagging := false
	for _, m := range g.members {
		if m.voter && m.state != "leader" && m.state != "follower" || m.state == "learner" || m.state == "absent" {
			return "below strength"
		}
		lagging = lagging || m.lags()
	}
	switch {
	case g.wanted.Short(len(g.wanted.Members)):
		return "below strength"
	case lagging:
		return "lagging"
	}
	return "ok"
}

// moving reports whether the group's voters still differ from its desired members, or its only copy is still being handed over.
func (g *groupView) moving() bool {
	if from := g.wanted.Alone; from != 0 && !slices.Equal(g.wanted.Members, []uint64{from}) {
		return true
	}
	for node, m := range g.members {
		if m.voter != slices.Contains(g.wanted.Members, node) {
			return true
		}
	}
	return false
}

// quorumLost reports whether the group cannot have a leader until a node that is down returns.
func (g *groupView) quorumLost(names func(uint64) string) bool {
	lost, err := g.loss(names)
	return err == nil && (len(lost.gone) > 0 || g.sourceDown)
}

// critical reports whether the group would lose its quorum without a node. The node's vote counts even if it lags. Other nodes that are
// drained do not count.
func (g *groupView) critical(node uint64) bool {
	if m := g.members[node]; m == nil || !m.voter || !m.answers {
		return false
	}
	voters, staying := 0, 0
	for id, m := range g.members {
		if m.voter {
			voters++
		}
		if id != node && m.serves() && !m.drained {
			staying++
		}
	}
	return 2*staying <= voters
}

// sorted returns the node IDs of a group's members, sorted by node name.
func (g *groupView) sorted(names func(uint64) string) []uint64 {
	return slices.SortedFunc(maps.Keys(g.members), func(a, b uint64) int { return strings.Compare(names(a), names(b)) })
}

// listGroups lists the groups with their leaders and the progress of their members.
func (q *request) listGroups() (*api.Answer, error) {
	s := q.API
	names, queues := s.Names(), s.queuesOfGroups()
	list := []api.Object{}
	for _, g := range s.groupViews(q.Context()) {
		members := []api.Object{}
		for _, node := range g.sorted(names) {
			m := g.members[node]
			members = append(members, api.Object{"node": names(node), "state": m.state, "voter": m.voter, "lag": m.lag, "silent_ms": m.silentMs})
		}
		list = append(list, api.Object{
			"group": g.id, "leader": names(g.leader), "size": g.wanted.Size, "term": g.term, "queues": queues[g.id], "status": g.status(), "members": members,
			"moving": g.moving(), "quorum_lost": g.quorumLost(names), "refused_on": named(names, g.refused),
		})
	}
	return api.OK(list)
}

// queuesOfGroups counts the queues of each group.
func (s *API) queuesOfGroups() map[uint64]int {
	queues := map[uint64]int{}
	for _, q := range s.AllQueues() {
		queues[q.Group]++
	}
	return queues
}

// members lists the members of a queue's group, in the format of RabbitMQ's quorum status.
func (q *request) members(one *topology.Queue) (*api.Answer, error) {
	names, list := q.Names(), []api.Object{}
	for _, g := range q.groupViews(q.Context()) {
		if g.id != one.Group {
			continue
		}
		for _, node := range g.sorted(names) {
			m := g.members[node]
			membership := map[bool]string{true: "voter", false: "non-voter"}[m.voter]
			state := m.state
			if !m.answers {
				state = "noproc"
			}
			list = append(list, api.Object{
				"Node Name": names(node), "Raft State": state, "Membership": membership, "Last Log Index": max(m.Last, m.Written, m.Applied), "Last Written": m.Written,
				"Last Applied": m.Applied, "Commit Index": max(m.Committed, m.Applied), "Snapshot Index": m.Snapshot, "Term": m.Term, "Machine Version": 1,
				"Group Size": g.wanted.Size,
			})
		}
	}
	if q.Nodes.Single() {
		list = append(list, api.Object{
			"Node Name": q.Node, "Raft State": "leader", "Membership": "voter", "Last Log Index": 0, "Last Written": 0,
			"Last Applied": 0, "Commit Index": 0, "Snapshot Index": 0, "Term": 1, "Machine Version": 1, "Group Size": 1,
		})
	}
	return api.OK(list)
}

// queuesNamed is the maximum number of queues that a health check lists.
const queuesNamed = 100

// checkQueues fails if the given groups have a wanted queue. It names only those in vhosts that the user may see.
func (q *request) checkQueues(reason string, groups map[uint64]bool, wanted func(*topology.Queue) bool) (*api.Answer, error) {
	visible := map[string]bool{}
	for _, v := range q.Visible(api.VHostMonitor) {
		visible[v.Name] = true
	}
	well, list := true, []api.Object{}
	for _, one := range q.AllQueues() {
		if !groups[one.Group] || !wanted(one) {
			continue
		}
		if well = false; visible[one.VHost] && len(list) < queuesNamed {
			list = append(list, api.Object{
				"name": one.Name, "virtual_host": one.VHost, "type": one.Type, "readable_name": "queue '" + one.Name + "' in vhost '" + one.VHost + "'",
			})
		}
	}
	return q.check(well, reason, api.Object{"queues": list})
}

// checkCritical fails if queues would lose their quorum without this node. Durable classic queues share groups with quorum queues. They
// count only if waiting can help, which requires at least three members.
func (q *request) checkCritical() (*api.Answer, error) {
	s, groups := q.API, map[uint64]bool{}
	if s.Nodes.Single() || len(s.Nodes.Nodes()) == 1 {
		return api.OK(api.Object{"status": "ok", "reason": "single node cluster"})
	}
	members, links := map[uint64]int{}, s.onlyRelay()
	for _, g := range s.groupViews(q.Context()) {
		members[g.id] = len(g.wanted.Members)
		groups[g.id] = g.critical(s.Nodes.Self) || links && members[g.id] >= 3
	}
	return q.checkQueues("There are quorum queues that would lose their quorum if the target node is shut down", groups, func(one *topology.Queue) bool {
		return one.Type != "classic" || members[one.Group] >= 3
	})
}

// onlyRelay reports whether two other nodes are running, and they need this one to reach each other.
func (s *API) onlyRelay() bool {
	others := 0
	for _, n := range s.Nodes.Nodes() {
		if n.Alive && n.ID != s.Nodes.Self {
			others++
		}
	}
	return others == 2 && s.Nodes.Relays != nil && s.Nodes.Relays()
}

// checkLeaders fails if any quorum queue selected by the path has no leader.
func (q *request) checkLeaders() (*api.Answer, error) {
	vhost, inVHost := q.Values["in"]
	compiled, err := pattern.Compile(q.Values["pattern"])
	if err != nil {
		return nil, &pattern.Error{Pattern: q.Values["pattern"], Err: err}
	}
	groups := map[uint64]bool{}
	for _, g := range q.groupViews(q.Context()) {
		groups[g.id] = g.leader == 0
	}
	return q.checkQueues("There are quorum queues without an elected leader", groups, func(one *topology.Queue) bool {
		return one.Type == "quorum" && (!inVHost || one.VHost == vhost) && compiled.Match(one.Name)
	})
}

// spread reports groups that span fewer zones than they could. A zone outage that other groups survive would make them unavailable.
func spread(nodes []cluster.Node, groups []*groupView) (list []complaint) {
	zones, all := map[uint64]string{}, map[string]bool{}
	for _, n := range nodes {
		if zones[n.ID] = n.Zone; n.Holds {
			all[n.Zone] = true
		}
	}
	narrow := 0
	for _, g := range groups {
		in := map[string]bool{}
		for _, member := range g.wanted.Members {
			in[zones[member]] = true
		}
		if len(in) < min(len(all), len(g.wanted.Members)) {
			narrow++
		}
	}
	if narrow == 0 {
		return nil
	}
	return []complaint{{
		isWarning, "", fmt.Sprintf("%s not spread over all zones (of %d): the loss of one zone may stop queues", english.Count(narrow, "group is", "groups are"), len(groups)),
		"nodes fill the gaps by themselves once enough are running in each zone; see zone in docs/cluster.md",
	}}
}

// stranded reports the groups whose only complete copy is on a drained node, which is about to be stopped.
func stranded(n cluster.Node, groups []*groupView) (list []complaint) {
	for _, g := range groups {
		if n.Drained && g.wanted.Alone == n.ID {
			list = append(list, complaint{isWarning, n.Name, fmt.Sprintf("node %s is drained, and nobody else has all of group %d", n.Name, g.id),
				"do not stop it before another node has that group; if there is none, start or revive one"})
		}
	}
	return list
}
