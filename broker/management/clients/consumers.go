package clients

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// listConsumers lists all consumers for monitoring users, and only their own for other users.
func (q *request) listConsumers(vhosts []*topology.VHost) (*api.Answer, error) {
	all := q.consumersIn(q.Context(), vhosts)
	if !q.Monitors() {
		all = slices.DeleteFunc(all, func(o api.Object) bool {
			channel, _ := o["channel_details"].(api.Object)
			return channel["user"] != q.Principal.Name()
		})
	}
	return api.OK(api.ListOf(all))
}

func (s *API) consumerObject(q *topology.Queue, c *queue.ConsumerInfo) api.Object {
	status := "up"
	switch {
	case c.Waiting:
		status = "waiting"
	case q.Config.SingleActive:
		status = "single_active"
	}
	o := api.Object{
		"consumer_tag": c.Tag, "queue": api.Object{"name": q.Name, "vhost": q.VHost}, "ack_required": !c.NoAck,
		"exclusive": c.Exclusive, "prefetch_count": c.Prefetch, "active": c.Active, "activity_status": status,
		"arguments": fields.Object(protocol.RawTable(c.Arguments).Decode()), "consumer_timeout": max(s.Editor.ConsumerTimeoutMs, 0),
		"channel_details": api.Object{},
	}
	if c.TimeoutMs > 0 {
		o["consumer_timeout"] = c.TimeoutMs
	} else if q.Config.ConsumerTimeoutMs != queue.None {
		o["consumer_timeout"] = q.Config.ConsumerTimeoutMs
	}
	return o
}

// Consumer is a consumer as the leader of its queue knows it.
type Consumer struct {
	Queue   uint64     `json:"queue"`
	Node    uint64     `json:"node"` // of its session
	Session uint64     `json:"session"`
	Channel uint16     `json:"channel"`
	Object  api.Object `json:"object"`
}

// consumersAsked asks a node for the consumers of queues, selected by ID or by vhost.
type consumersAsked struct {
	IDs     []uint64 `json:"ids,omitempty"`
	VHosts  []string `json:"vhosts,omitempty"`
	Session uint64   `json:"session,omitempty"` // if not 0, only of sessions with this ID, on any node. Older nodes ignore it
}

// consumersHere describes the consumers of queues that are led here.
func (s *API) consumersHere(ctx context.Context, asked consumersAsked) ([]Consumer, error) {
	c := s.Editor.Catalog()
	queues := map[uint64]*topology.Queue{}
	for _, q := range s.QueuesByID(asked.IDs) {
		queues[q.ID] = q
	}
	for _, name := range asked.VHosts {
		if v := c.VHost(name); v != nil {
			for q := range v.Queues {
				queues[q.ID] = q
			}
		}
	}
	look := func(set *queue.Set, part []*topology.Queue) (list []queue.ConsumerInfo) {
		for _, q := range part {
			set.Consumers(queue.ID(q.ID), func(c queue.ConsumerInfo) {
				if asked.Session == 0 || asked.Session == c.Key.Session.Session {
					list = append(list, c)
				}
			})
		}
		return list
	}
	all := []Consumer{}
	cluster.AskParts(ctx, s.Self, slices.Collect(maps.Values(queues)), look, func(part []queue.ConsumerInfo) {
		for i := range part {
			c := &part[i]
			o := s.consumerObject(queues[uint64(c.Queue)], c)
			all = append(all, Consumer{uint64(c.Queue), c.Key.Session.Node, c.Key.Session.Session, c.Channel, o})
		}
	})
	return all, nil
}

// ConsumersOf describes the consumers of a queue.
func (s *API) ConsumersOf(ctx context.Context, q *topology.Queue) []api.Object {
	return s.consumers(ctx, []*topology.Queue{q}, consumersAsked{IDs: []uint64{q.ID}})
}

// consumersIn describes the consumers of the queues of vhosts.
func (s *API) consumersIn(ctx context.Context, vhosts []*topology.VHost) []api.Object {
	asked := consumersAsked{VHosts: api.Each(vhosts, func(v *topology.VHost) string { return v.Name })}
	return s.consumers(ctx, cluster.QueuesIn(vhosts), asked)
}

// consumers describes the consumers on all nodes, in the order of their queues.
func (s *API) consumers(ctx context.Context, queues []*topology.Queue, asked consumersAsked) []api.Object {
	said, _ := s.askConsumers.Everywhere(ctx, asked) // this node always answers
	all := slices.Concat(said...)
	order := make(map[uint64]int, len(queues))
	for i, q := range queues {
		order[q.ID] = i
	}
	slices.SortStableFunc(all, func(a, b Consumer) int { return cmp.Compare(order[a.Queue], order[b.Queue]) })
	s.AddChannels(ctx, all)
	return api.Each(all, func(c Consumer) api.Object { return c.Object })
}

// AddChannels fills in the channel details of consumers, by asking the nodes that hold their connections.
func (s *API) AddChannels(ctx context.Context, all []Consumer) {
	byNode := map[uint64][]uint64{}
	for i := range all {
		byNode[all[i].Node] = append(byNode[all[i].Node], all[i].Session)
	}
	lives := append(s.Others(), s.Nodes.Self)
	maps.DeleteFunc(byNode, func(node uint64, _ []uint64) bool { return !slices.Contains(lives, node) })
	owners, names := s.askOwners.Each(ctx, byNode), s.Names()
	for i := range all {
		c := &all[i]
		if o, open := owners[c.Node][c.Session]; open {
			c.Object["channel_details"] = api.Object{
				"name": session.ChannelName(o.Name, c.Channel), "number": c.Channel, "connection_name": o.Name, "peer_host": o.Host,
				"peer_port": o.Port, "node": names(c.Node), "user": o.User,
			}
		}
	}
}
