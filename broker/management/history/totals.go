package history

import (
	"context"
	"maps"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
)

// Every node counts for itself. The node that receives a request adds up the counts.

// shareAsked asks a node for its share of the overview. VHosts lists the user's vhosts, unless the user has monitoring rights.
type shareAsked struct {
	Monitors bool     `json:"monitors"`
	User     string   `json:"user"`
	VHosts   []string `json:"vhosts"`
	Query    string   `json:"query"`
}

// Share is a node's share of the overview.
type Share struct {
	Totals, Queues, Messages, Churn api.Object
	Listeners, Contexts             []api.Object
	Confirms                        Waits
}

// namesAsked asks a node for the statistics of vhosts or exchanges. Each name is a vhost, or a vhost and an exchange.
type namesAsked struct {
	Names [][2]string `json:"names"`
	Query string      `json:"query"`
	Needs api.Needs   `json:"needs"` // the first release ignores it
}

// Overview returns the statistics of the whole cluster for the overview.
func (s *Sampler) Overview(q *api.Request) Share {
	asked := shareAsked{Monitors: q.Monitors(), User: q.Principal.Name(), Query: q.HTTP.URL.RawQuery}
	exchanges, queues := 0, 0
	for _, v := range q.Visible(api.VHostMonitor) {
		exchanges += v.ExchangeCount()
		queues += v.QueueCount()
		if !asked.Monitors {
			asked.VHosts = append(asked.VHosts, v.Name)
		}
	}
	said, _ := s.askShare.Everywhere(q.Context(), asked) // this node always answers
	all := said[0]
	for _, m := range said[1:] {
		all.Totals, all.Queues = cluster.Sum(all.Totals, m.Totals), cluster.Sum(all.Queues, m.Queues)
		all.Messages, all.Churn = cluster.Sum(all.Messages, m.Messages), cluster.Sum(all.Churn, m.Churn)
		all.Confirms.add(m.Confirms)
		all.Listeners, all.Contexts = append(all.Listeners, m.Listeners...), append(all.Contexts, m.Contexts...)
	}
	all.Totals["exchanges"], all.Totals["queues"] = exchanges, queues
	return all
}

// shareHere returns this node's share of the overview. Monitoring users see the node's counts and lengths, other users only those of their vhosts.
func (s *Sampler) shareHere(_ context.Context, asked shareAsked) (Share, error) {
	a := AgesOf(asked.Query)
	o := Share{
		Totals: s.objectTotals(&asked), Queues: api.Object{"messages": 0, "messages_ready": 0, "messages_unacknowledged": 0},
		Listeners: s.listeners(), Contexts: Contexts(s.self),
	}
	if !asked.Monitors {
		o.Messages = api.Object{}
		for _, name := range asked.VHosts {
			o.Messages = cluster.Sum(o.Messages, messageStats(s.self.Registry.Board.VHostCounts(name), s.vhostCounts.View(name), a))
			if v := s.vhostLengths.View(name); !v.Empty() {
				lengths := api.Object{}
				addSampled(lengths, lengthNames, v, a.lengths, 0)
				o.Queues = cluster.Sum(o.Queues, lengths)
			}
		}
		return o, nil
	}
	v := s.total.View(thisNode)
	if !v.Empty() {
		addSampled(o.Queues, lengthNames, v, a.lengths, int(stats.Kinds))
	}
	o.Messages, o.Churn = messageStats(s.self.Registry.Board.Total(), v, a), s.churnRates(a)
	o.Confirms = waitsOf(s.confirms.View(thisNode), a.messages)
	return o, nil
}

// objectTotals counts this node's connections, channels and consumers that the user may see.
func (s *Sampler) objectTotals(asked *shareAsked) api.Object {
	connections, channels, consumers := 0, 0, int64(0)
	s.self.Registry.Each(func(c *session.Session) {
		if i := c.Info(); asked.Monitors || i.User == asked.User {
			connections++
			for _, ch := range c.Channels() {
				channels++
				consumers += ch.Consumers
			}
		}
	})
	return api.Object{"connections": connections, "channels": channels, "consumers": consumers}
}

// vhostsHere returns this node's statistics for vhosts.
func (s *Sampler) vhostsHere(_ context.Context, asked namesAsked) ([]api.Object, error) {
	wanted := map[string]bool{}
	for _, name := range asked.Names {
		wanted[name[0]] = true
	}
	octets, ages := octetsByVHost(s.appendTraffic(nil, wanted)), AgesOf(asked.Query)
	return api.Each(asked.Names, func(name [2]string) api.Object { return asked.Needs.Keep(s.vhost(name[0], octets, ages)) }), nil
}

// exchangesHere returns this node's statistics for exchanges.
func (s *Sampler) exchangesHere(_ context.Context, asked namesAsked) ([]api.Object, error) {
	ages := AgesOf(asked.Query)
	return api.Each(asked.Names, func(name [2]string) api.Object { return asked.Needs.Keep(s.exchange(name, ages)) }), nil
}

// addUp adds the summed statistics of all nodes to objects, unless the request needs only fields that they have already.
func addUp(q *api.Request, ask *cluster.Question[namesAsked, []api.Object], objects []api.Object, names [][2]string) {
	needs := q.Needs()
	if len(objects) == 0 || needs.Only(func(field string) bool { return objects[0][field] != nil }) {
		return
	}
	var said [][]api.Object
	q.Await(func() { said, _ = ask.Everywhere(q.Context(), namesAsked{names, q.HTTP.URL.RawQuery, needs}) }) // this node always answers
	for i, o := range objects {
		var more []api.Object
		for _, one := range said[1:] {
			if i < len(one) {
				more = append(more, one[i])
			}
		}
		maps.Copy(o, cluster.Sum(said[0][i], more...))
	}
}

// AddVHosts adds the statistics of all nodes to vhost objects.
func (s *Sampler) AddVHosts(q *api.Request, objects []api.Object, vhosts []*topology.VHost) {
	addUp(q, s.askVHosts, objects, api.Each(vhosts, func(v *topology.VHost) [2]string { return [2]string{v.Name} }))
}

// AddExchanges adds the statistics of all nodes to exchange objects.
func (s *Sampler) AddExchanges(q *api.Request, objects []api.Object, list []*topology.Exchange) {
	addUp(q, s.askExchanges, objects, api.Each(list, func(x *topology.Exchange) [2]string { return [2]string{x.VHost, x.Name} }))
}

// vhost returns this node's statistics for a vhost.
func (s *Sampler) vhost(name string, octets map[string]stats.Counts, ages Ages) api.Object {
	o := api.Object{}
	if lengths := s.vhostLengths.View(name); !lengths.Empty() || s.hasQueues(name) { // unused queues have no samples
		addSampled(o, lengthNames, lengths, ages.lengths, 0)
	}
	counts, v := s.self.Registry.Board.VHostCounts(name), s.vhostCounts.View(name)
	traffic := counts
	traffic.Add(octets[name])
	if traffic[stats.OctetsIn] > 0 {
		add(o, "recv_oct", traffic[stats.OctetsIn], v, ages.data, int(stats.OctetsIn))
		add(o, "send_oct", traffic[stats.OctetsOut], v, ages.data, int(stats.OctetsOut))
	}
	if counts != (stats.Counts{}) {
		o[messageStatsField] = messageStats(counts, v, ages)
	}
	return o
}

func (s *Sampler) hasQueues(vhost string) bool {
	v := s.self.Editor.Catalog().VHost(vhost)
	return v != nil && v.QueueCount() > 0
}

// exchange returns this node's statistics for an exchange.
func (s *Sampler) exchange(name [2]string, a Ages) api.Object {
	c := s.self.Registry.Board.ExchangeCounts(name[0], name[1])
	if c == (stats.Counts{}) {
		return api.Object{}
	}
	return api.Object{messageStatsField: messageStatsAt(c, s.exchanges.View(name), -int(stats.PublishIn), a, exchanged)}
}

func (s *Sampler) listeners() []api.Object {
	return api.Each(s.self.Listeners(), func(l cluster.Listener) api.Object {
		host, port := cluster.HostPort(l.Addr)
		return api.Object{
			"node": s.self.Node, "protocol": l.Protocol, "ip_address": host, "port": port, "socket_opts": api.Object{},
			"tls": l.Protocol == "amqp/ssl" || strings.HasPrefix(l.Protocol, "https"),
		}
	})
}

// Contexts returns the addresses at which a node serves the web page.
func Contexts(s *cluster.Self) []api.Object {
	list := []api.Object{}
	for _, l := range s.Listeners() {
		if host, port := cluster.HostPort(l.Addr); l.Protocol == "http" || l.Protocol == "https" {
			list = append(list, api.Object{
				"node": s.Node, "description": "RabbitMQ Management", "path": "/", "ip": host, "port": strconv.Itoa(port), "ssl_opts": []any{},
			})
		}
	}
	return list
}
