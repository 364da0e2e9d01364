package routing

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// Arrives reports whether a queue that is not hidden is sure to get a message on this route: at once or, if the bindings stay as they are,
// when an exchange releases it.
func (r *Route) Arrives(c *topology.Catalog, m *Message) bool {
	for _, g := range r.Groups {
		for _, id := range g.Queues {
			q := c.QueueByID(uint64(id))
			if q == nil {
				continue
			}
			v := c.VHost(q.VHost)
			if !q.Hidden() || q.Config.Type == queue.Relay && leadsToQueue(v, v.Exchange(q.Config.RelayExchange), *m) {
				return true
			}
		}
	}
	return false
}

// leadsToQueue reports whether a message that x releases reaches a queue that is not hidden, whatever random exchanges choose.
func leadsToQueue(v *topology.VHost, x *topology.Exchange, m Message) bool {
	if x == nil {
		return false
	}
	m.Through, m.Due, m.Undecided = true, true, true
	w := walk{v: v, m: &m, route: &Route{}}
	defer w.end()
	sure := map[*topology.Exchange]bool{}
	for known := 0; !w.isSure(x, sure); known = len(sure) {
		// An exchange in a cycle may have failed only because it leads to one that has turned out sure since.
		if maps.DeleteFunc(sure, func(_ *topology.Exchange, is bool) bool { return !is }); len(sure) == known {
			return false
		}
	}
	return true
}

// isSure is one search of leadsToQueue. An exchange counts as a dead end while it is being searched.
func (w *walk) isSure(x *topology.Exchange, sure map[*topology.Exchange]bool) bool {
	if is, asked := sure[x]; asked {
		return is
	}
	sure[x], w.pending, w.route.Unroutable = false, nil, true
	w.hop(x)
	if next := w.pending; len(next) > 0 && matching.PicksOne(x.Index) {
		all := true
		for _, to := range next { // none is skipped, so that one search learns all that it can
			all = w.isSure(to, sure) && all
		}
		sure[x] = all
	} else {
		sure[x] = !w.route.Unroutable || slices.ContainsFunc(next, func(to *topology.Exchange) bool { return w.isSure(to, sure) })
	}
	return sure[x]
}
