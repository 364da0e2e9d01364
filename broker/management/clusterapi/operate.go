package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/format"
)

// operateTime is the timeout for an operation on a node.
const operateTime = 30 * time.Second

// Operations that an operator can request from a node.
const (
	doDrain     = "drain"
	doRevive    = "revive"
	doRebalance = "rebalance"
	doForget    = "forget"    // followed by a space and the name for Cluster.ForgetRest
	doForgotten = "forgotten" // likewise, for a node that has just been forgotten
)

// outcome is the result of an operation: an error text, or a count.
type outcome struct {
	Failed string `json:"failed,omitempty"`
	Count  int    `json:"count"`
}

// operateHere runs an operation on this node.
func (s *API) operateHere(ctx context.Context, what string) (outcome, error) {
	switch what {
	case doDrain, doRevive:
		return s.drainHere(ctx, what == doDrain)
	case doRebalance:
		return outcome{Count: s.Nodes.Rebalance()}, nil
	}
	if verb, name, _ := strings.Cut(what, " "); (verb == doForget || verb == doForgotten) && s.Nodes.ForgetRest != nil {
		return s.forgetHere(ctx, name, verb == doForgotten), nil
	}
	return outcome{}, fmt.Errorf("nobody knows how to %q", what)
}

// drainHere drains or revives this node, when the order before has been carried out.
func (s *API) drainHere(ctx context.Context, on bool) (outcome, error) {
	if err := s.draining.Acquire(ctx, 1); err != nil {
		return outcome{}, err
	}
	defer s.draining.Release(1)
	if !s.Nodes.TakesOrders() {
		return outcome{}, errors.New("this node was frozen, and the order may be outdated")
	}
	if err := s.Nodes.Drain(ctx, on); err != nil {
		return outcome{Failed: err.Error()}, nil
	}
	return outcome{}, nil
}

// runningNode finds the node in the path, and fails if it is down.
func (q *request) runningNode() (cluster.Node, error) {
	n, err := q.NodeOf(q.Request)
	if err == nil && !n.Alive {
		return n, failed("the node does not run", api.Object{"node": n.Name})
	}
	return n, err
}

// operate returns a handler that runs an operation on the node in the path.
func operate(what string) func(*request) (*api.Answer, error) {
	return func(q *request) (*api.Answer, error) {
		n, err := q.runningNode()
		if err != nil {
			return nil, err
		}
		o, err := q.askOperate.Of(q.Context(), n.ID, what)
		switch {
		case err != nil:
			return nil, api.ErrSilent
		case o.Failed != "":
			return nil, api.BadRequest(o.Failed)
		}
		return api.Done(nil)
	}
}

func (q *request) forgetNode() (*api.Answer, error) {
	if q.Nodes.Single() {
		return nil, cluster.ErrAlone
	}
	name := q.Values["node"]
	if n, is := q.Named(name); is {
		if id := q.lastCopyOn(n); id != 0 {
			return nil, api.BadRequest(fmt.Sprintf("no other node shows a copy of group %d: start node %s, or see give_up_group", id, n.Name))
		}
		if err := q.Nodes.Forget(q.Context(), n.ID); err != nil {
			return nil, api.Wrong(err)
		}
		q.forgetElsewhere(q.Context(), doForgotten, name)
		return api.Done(nil)
	}
	o := q.forgetElsewhere(q.Context(), doForget, name)
	if o == (outcome{}) && q.Nodes.ForgetRest != nil {
		o = q.forgetHere(q.Context(), name, false)
	}
	switch {
	case o.Failed != "":
		return nil, api.BadRequest(o.Failed)
	case o.Count > 0:
		return api.Done(nil)
	}
	return nil, api.Missing(fmt.Sprintf("there is no node %s in the cluster", name))
}

// forgetElsewhere has another node call Cluster.ForgetRest if this one has no member of etcd: it cannot tell whether etcd is embedded.
// If none answers, that is only logged: the first release does not know the question.
func (s *API) forgetElsewhere(ctx context.Context, verb, name string) (o outcome) {
	if s.Nodes.EtcdNodes == nil {
		return o
	}
	var err error
	for _, id := range s.Nodes.EtcdNodes(ctx, name) {
		if o, err = s.askOperate.Of(ctx, id, verb+" "+name); err == nil {
			break
		}
	}
	if o.Failed != "" {
		err = errors.New(o.Failed)
	}
	if err != nil {
		s.Logger.Warn().Err(err).Str("name", name).
			Msg("a node that is not in the cluster may still be a member of etcd: if that is embedded, repeat forget_cluster_node on an upgraded node with etcd_embed")
	}
	return o
}

// forgetHere calls Cluster.ForgetRest.
func (s *API) forgetHere(ctx context.Context, name string, forgotten bool) (o outcome) {
	if found, err := s.Nodes.ForgetRest(ctx, name, forgotten); err != nil {
		o.Failed = err.Error()
	} else if found {
		o.Count = 1
	}
	return o
}

// lastCopyOn returns a group whose only copy may be on n, a node that is down, or 0 if there is none. Before format 3 the metadata does not show
// this: it lists the replacements of forgotten nodes, which receive no data while the group has no quorum. Cluster.Forget rejects the cases
// that the metadata does show.
func (q *request) lastCopyOn(n cluster.Node) uint64 {
	if n.Alive {
		return 0
	}
	nodes := q.Nodes.Nodes()
	for _, g := range q.groupViews(q.Context()) {
		mayHave := func(other cluster.Node) bool {
			m := g.members[other.ID]
			return other.ID != n.ID && m != nil && (m.holds() || !other.Alive)
		}
		if g.wanted.Alone == 0 && g.members[n.ID] != nil && !slices.ContainsFunc(nodes, mayHave) {
			return g.id
		}
	}
	return 0
}

// moveLeader makes a member the leader of a group. The change is permanent: no node transfers the leadership back.
func (q *request) moveLeader() (*api.Answer, error) {
	if q.Nodes.Single() {
		return nil, cluster.ErrAlone
	}
	n, err := q.runningNode()
	if err != nil {
		return nil, err
	}
	group, err := strconv.ParseUint(q.Values["group"], 10, 64)
	if err != nil || q.Nodes.Wanted()[group].Members == nil {
		return nil, api.Missing(fmt.Sprintf("there is no group %s", q.Values["group"]))
	}
	if n.Drained {
		return nil, api.BadRequest(fmt.Sprintf("node %s is drained, and leads nothing: revive it first", n.Name))
	}
	return api.Done(api.Wrong(q.Nodes.Transfer(q.Context(), group, n.ID)))
}

// queueOf returns a function that finds the queue in the path and checks its type.
func queueOf(kind string) func(*request) (*topology.Queue, error) {
	return func(q *request) (*topology.Queue, error) {
		one, err := q.Queue()
		if err == nil && one.Type != kind {
			err = failed(one.Type+"_queue_not_supported", nil)
		}
		return one, err
	}
}

// features are the RabbitMQ feature flags that clients ask about. All are enabled.
var features = []string{
	"classic_queue_type_delivery_support", "detailed_queues_endpoint", "direct_exchange_routing_v2", "drop_unroutable_metric",
	"empty_basic_get_metric", "feature_flags_v2", "implicit_default_bindings", "khepri_db", "maintenance_mode_status",
	"message_containers", "quorum_queue", "rabbit_exchange_type_local_random", "rabbitmq_4.0.0", "rabbitmq_4.1.0",
	"rabbitmq_4.2.0", "rabbitmq_4.3.0", "restart_streams", "stream_filtering", "stream_queue",
	"stream_single_active_consumer", "user_limits", "virtual_host_metadata",
}

// allFeatures is the name that enables all feature flags.
const allFeatures = "all"

func (q *request) listFeatures() (*api.Answer, error) {
	list := api.Each(features, func(name string) api.Object { return feature(name, "", "required", "rabbit") })
	now := q.Upgrade.Format()
	for _, f := range format.Formats[1:] {
		flag := feature(f.Version.Flag(), f.What, "stable", "warren")
		if f.Version > now {
			flag["state"], flag["held_back_by"] = "disabled", append([]string{}, q.Upgrade.Held()...)
		}
		list = append(list, flag)
	}
	return api.OK(api.ListOf(list))
}

func feature(name, desc, stability, by string) api.Object {
	return api.Object{
		"name": name, "desc": desc, "doc_url": "", "state": "enabled", "stability": stability, "require_level": "hard",
		"experiment_level": "supported", "callbacks": []any{}, "provided_by": by,
	}
}

// enableFeature enables a feature flag. RabbitMQ's flags are always enabled. Enabling Warren's newest format finalises the upgrade, which
// cannot be undone.
func (q *request) enableFeature() (*api.Answer, error) {
	name := q.Values["name"]
	switch {
	case name == allFeatures || name == format.Newest.Flag():
		return api.Done(api.Wrong(q.Upgrade.Finalise(q.Context())))
	case slices.Contains(features, name) || name == format.V2.Flag():
		return api.Done(nil)
	}
	return nil, api.BadRequest("unsupported")
}

// unfinished reports an upgrade that is not finalised, and what blocks it.
func (s *API) unfinished() (list []complaint) {
	now := s.Upgrade.Format()
	if now == format.Newest {
		return nil
	}
	held := s.Upgrade.Held()
	for _, why := range held {
		list = append(list, complaint{isWarning, "", "the upgrade to " + format.Newest.Flag() + " is held back: " + why, "bring that node to it, or forget the node"})
	}
	if len(held) == 0 {
		list = append(list, complaint{isWarning, "", "the upgrade to " + format.Newest.Flag() + " is not finalised: the way back to the version before is open, and what is new is off",
			"rabbitmqctl enable_feature_flag all, once nobody wants to go back"})
	}
	return list
}
