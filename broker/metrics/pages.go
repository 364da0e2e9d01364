package metrics

import (
	"slices"

	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
)

// pages maps the part of the URL path after Settings.Path to the function that writes the page.
var pages = map[string]func(*Server, *page, filter){
	"":           (*Server).standard,
	"default":    (*Server).standard,
	"per-object": func(s *Server, p *page, _ filter) { s.overall(p, true) },
	"detailed":   (*Server).detailed,
}

// prefix is the prefix of RabbitMQ's metric names.
const prefix = "rabbitmq_"

// standard writes all metrics, in the form that the settings choose.
func (s *Server) standard(p *page, _ filter) { s.overall(p, s.PerObject) }

// overall writes all metrics, aggregated or per object.
func (s *Server) overall(p *page, objects bool) {
	all := s.collect()
	s.identity(p, all.catalog, map[bool]string{true: "per-object", false: "aggregated"}[objects])
	s.totals(p, all)
	p.numbers(prefix, churn(&all.board.Churn))
	p.numbers(prefix, s.coarse())
	p.numbers(prefix, s.bounds())
	p.numbers(prefix, s.persister())
	s.raft(p, prefix)
	if objects {
		s.everyObject(p, all)
	} else {
		s.aggregated(p, all)
	}
	global(p, all)
	s.logins(p, prefix)
	s.alarms(p)
	s.own(p)
}

// aggregated writes the object families as node-wide totals.
func (s *Server) aggregated(p *page, all *nodeView) {
	sums := s.sums(p.ctx, all.catalog, queueFamilies)
	for i := range queueFamilies {
		queueFamilies[i].total(p, all, sums[i])
	}
	p.total(all, channelFamilies, all.channels)
	p.total(all, connectionFamilies, all.connections)
	p.total(all, exchangeFamilies, nil)
	p.one(prefix+"exchange_messages_confirmed_total", counter, "Messages that were confirmed, of all exchanges", float64(all.total[stats.Confirm]))
	s.slowestCommit(p)
}

func (p *page) total[T any](all *nodeView, families []family[T], objects []T) {
	sums := zeros(families)
	for i := range families {
		for j := range objects {
			families[i].add(sums[i], &objects[j])
		}
		families[i].total(p, all, sums[i])
	}
}

// everyObject writes the object families per object.
func (s *Server) everyObject(p *page, all *nodeView) {
	everything := &filter{}
	queues := s.queues(p.ctx, all.catalog, everything, true)
	p.writeFamilies(prefix, nil, queueFamilies, queues, queueLabels)
	queueInfo(p, prefix, queues)
	p.writeFamilies(prefix, nil, channelFamilies, all.channels, channelLabels)
	p.writeFamilies(prefix, nil, connectionFamilies, all.connections, connectionLabels)
	p.writeFamilies(prefix, nil, exchangeFamilies, all.exchanges(everything), exchangeLabels)
}

// writeFamilies writes the named families, or all if names is nil.
func (p *page) writeFamilies[T any](prefix string, names map[string]bool, families []family[T], objects []T, labels func(*T) string) {
	for i := range families {
		if names == nil || names[families[i].name] {
			p.each(prefix, families[i].metrics, objects, labels)
		}
	}
}

// anyOf reports whether one of the families is asked for.
func anyOf[T any](names map[string]bool, families []family[T]) bool {
	return slices.ContainsFunc(families, func(f family[T]) bool { return names[f.name] })
}

// detailed writes the requested families, for the requested objects.
func (s *Server) detailed(p *page, f filter) {
	const prefix = "rabbitmq_detailed_"
	all := s.collect()
	names := f.families
	if names["queue_metrics"] { // it includes these metrics
		names["queue_consumer_count"] = true
	}
	for name, numbers := range map[string]func() []number{
		"connection_churn_metrics": func() []number { return churn(&all.board.Churn) }, "node_coarse_metrics": s.coarse,
		"node_metrics": s.bounds, "node_persister_metrics": s.persister,
	} {
		if names[name] {
			p.numbers(prefix, numbers())
		}
	}
	if names["auth_attempt_metrics"] {
		s.logins(p, prefix)
	}
	if names["ra_metrics"] {
		s.raft(p, prefix)
	}
	if anyOf(names, queueFamilies) {
		queues := s.queues(p.ctx, all.catalog, &f, names["queue_metrics"])
		p.writeFamilies(prefix, names, queueFamilies, queues, queueLabels)
		if names["queue_coarse_metrics"] || names["queue_consumer_count"] {
			queueInfo(p, prefix, queues)
		}
	}
	p.writeFamilies(prefix, names, channelFamilies, all.channels, channelLabels)
	p.writeFamilies(prefix, names, connectionFamilies, all.connections, connectionLabels)
	p.writeFamilies(prefix, names, exchangeFamilies, all.exchanges(&f), exchangeLabels)
	cluster(p, all.catalog, &f)
	s.identity(p, all.catalog, "detailed")
}

// cluster writes what is the same on all nodes: vhosts and exchanges.
func cluster(p *page, c *topology.Catalog, f *filter) {
	const prefix = "rabbitmq_cluster_"
	if f.families["vhost_status"] {
		p.head(prefix+"vhost_status", gauge, "1 for each vhost")
		for v := range c.VHosts {
			if f.wants(v.Name) {
				p.series(prefix+"vhost_status", label("vhost", v.Name), 1)
			}
		}
	}
	exchanges := func(name, help string, value func(*topology.Exchange) float64) {
		p.head(prefix+name, gauge, help)
		for v := range c.VHosts {
			for x := range v.Exchanges {
				if f.wants(v.Name) && x.Name != "" && !x.Internal && p.ctx.Err() == nil {
					p.series(prefix+name, label("vhost", v.Name, "exchange", x.Name, "type", x.Type), value(x))
				}
			}
		}
	}
	if f.families["exchange_bindings"] {
		exchanges("exchange_bindings", "Bindings that have an exchange as their source", func(x *topology.Exchange) (n float64) {
			x.Outgoing(func(*topology.Edge) bool { n++; return true })
			return n
		})
	}
	if f.families["exchange_names"] {
		exchanges("exchange_name", "1 for each exchange", func(*topology.Exchange) float64 { return 1 })
	}
}
