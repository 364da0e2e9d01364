package clusterapi

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology"
)

// A queue's replicas are the members of its group, so a change requested for one queue applies to all queues of the group.

// setReplica returns a handler that adds or removes a replica of a queue of the given type, on the node named in the body. Removal also
// works if the node is down.
func setReplica(kind string, on bool) func(*request) (*api.Answer, error) {
	return api.WithBody(func(q *request, body api.Object) (*api.Answer, error) {
		one, err := queueOf(kind)(q)
		if err != nil {
			return nil, err
		}
		name, err := api.Text(body, "node", "")
		if err != nil {
			return nil, err
		}
		n, known := q.Named(name)
		switch holds := slices.Contains(q.holders()(one.Group), n.ID); {
		case !known || on && !n.Alive:
			return nil, api.BadRequest("node_not_running")
		case on && holds:
			return nil, api.BadRequest("already_a_member")
		case !on && !holds:
			return nil, api.BadRequest("not_a_member")
		case q.Nodes.Single():
			return nil, api.BadRequest("last_node")
		case !n.Alive && q.lostQuorum(one.Group):
			return nil, api.BadRequest(fmt.Sprintf("group %d has no running majority: start its nodes or, if they are lost, use recover_group", one.Group))
		}
		return api.Done(api.Wrong(q.Nodes.SetMember(q.Context(), one.Group, n.ID, on)))
	}, "node")
}

// lostQuorum asks the members of a replicated group whether it has lost its quorum. The metadata do not show the vote of a node that died
// just after it got it.
func (q *request) lostQuorum(group uint64) bool {
	return slices.ContainsFunc(q.groupViews(q.Context()), func(g *groupView) bool {
		return g.id == group && len(g.wanted.Members) > 1 && g.quorumLost(q.Names())
	})
}

// holders returns a function that maps a group to its currently desired members.
func (q *request) holders() func(group uint64) []uint64 {
	if q.Nodes.Single() {
		return q.Nodes.Members
	}
	wanted := q.Nodes.Wanted()
	return func(group uint64) []uint64 { return wanted[group].Members }
}

// growReplicas adds a replica on a node to the matching quorum queues. A node that was shrunk takes its share again.
func (q *request) growReplicas(body api.Object) (*api.Answer, error) {
	if q.Nodes.Single() {
		return api.OK([]any{})
	}
	groups, err := q.growing(body)
	if err != nil {
		return nil, err
	}
	if n, err := q.NodeOf(q.Request); err == nil && (!n.Alive || n.Drained) && q.lacks(n.ID, groups) { // before shrink is undone
		return nil, api.BadRequest(fmt.Sprintf("node %s takes no queues: it is down or drained", n.Name))
	}
	node, err := q.vacate(false)
	for i := 0; err == nil && i < len(groups); i++ {
		err = api.Wrong(q.Nodes.SetMember(q.Context(), groups[i], node, true))
	}
	if err != nil {
		return nil, err
	}
	return api.OK([]any{})
}

// lacks reports whether a node is not a member of one of the groups.
func (q *request) lacks(node uint64, groups []uint64) bool {
	holders := q.holders()
	return slices.ContainsFunc(groups, func(group uint64) bool { return !slices.Contains(holders(group), node) })
}

// growing returns the groups of the quorum queues that a grow request selects.
func (q *request) growing(body api.Object) ([]uint64, error) {
	strategy, err := api.Text(body, "strategy", "all")
	if err != nil {
		return nil, err
	}
	holders := q.holders()
	return q.groupsHolding(body, func(one *topology.Queue) bool {
		return one.Type == "quorum" && (strategy != "even" || len(holders(one.Group))%2 == 0)
	})
}

// groupsHolding returns the groups with a queue that is wanted and matches the request's patterns.
func (q *request) groupsHolding(patterns api.Object, wanted func(*topology.Queue) bool) ([]uint64, error) {
	vhosts, badVHosts := patternOf(patterns, "vhost_pattern")
	queues, badQueues := patternOf(patterns, "queue_pattern")
	if err := cmp.Or(badVHosts, badQueues); err != nil {
		return nil, err
	}
	groups := map[uint64]bool{}
	for one := range q.Catalog.Machines {
		if !groups[one.Group] && wanted(one) && vhosts.Match(one.VHost) && queues.Match(one.Name) {
			groups[one.Group] = true
		}
	}
	return slices.Sorted(maps.Keys(groups)), nil
}

func patternOf(body api.Object, key string) (*pattern.Pattern, error) {
	text, err := api.Text(body, key, ".*")
	if err != nil {
		return nil, err
	}
	p, err := pattern.Compile(text)
	return p, api.Wrong(err)
}

// shrinkReplicas moves a node's members to other nodes.
func (q *request) shrinkReplicas() (*api.Answer, error) {
	if !q.Nodes.Single() {
		if _, err := q.vacate(true); err != nil {
			return nil, err
		}
	}
	return &api.Answer{Status: http.StatusAccepted}, nil
}

func (q *request) vacate(on bool) (node uint64, err error) {
	n, err := q.NodeOf(q.Request)
	if err != nil {
		return 0, api.Missing(fmt.Sprintf("there is no node %s in the cluster", q.Values["node"]))
	}
	return n.ID, api.Wrong(q.Nodes.Vacate(q.Context(), n.ID, on))
}
