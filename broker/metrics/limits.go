package metrics

import (
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
)

// held writes the rate limits that are throttling clients on this node, and the use of quotas.
func (s *Server) held(p *page) {
	const name = "warren_limit_held_seconds"
	now := time.Now()
	p.head(name, gauge, "How long a rate limit has throttled clients without a pause; only for limits that are throttling")
	for _, h := range s.Registry.Rates.Holding(now) {
		p.series(name, label("limit", h.What.String(), "of", h.Of.String(), "name", h.Name, "vhost", h.In), now.Sub(h.Since).Seconds())
	}
	const used = "warren_quota_used_ratio"
	p.head(used, gauge, "Used share of a quota of stored messages or bytes; only for users and vhosts that have published on this node")
	for _, q := range s.Registry.Rates.Quotas() {
		p.series(used, label("limit", q.What.String(), "of", q.Of.String(), "name", q.Name), float64(q.Kept)/float64(max(q.Limit, 1)))
	}
	var connections [limits.Scopes][topology.Rates]int
	s.Registry.Each(func(c *session.Session) {
		if held := c.Held(); held != nil {
			connections[held.By.Of][held.By.What]++
		}
	})
	const many = "warren_connections_held_back"
	p.head(many, gauge, "Connections throttled by a rate limit; only for limits that are throttling")
	for of, counts := range connections {
		for what, n := range counts {
			if n > 0 {
				p.series(many, label("limit", topology.Rate(what).String(), "of", limits.Scope(of).String()), float64(n))
			}
		}
	}
}
