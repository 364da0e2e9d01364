package metrics

import (
	"strconv"

	"github.com/warrenmq/warren/broker/link"
)

// routeMetrics writes, per group, what is waiting on this node and what was rejected.
func (s *Server) routeMetrics(p *page) {
	if s.Ways == nil {
		return
	}
	list := s.Ways()
	each(p, "warren_group_", []metric[link.RouteStatus]{
		{"refuses", gauge, "1 if what is new for a group is refused here, because it has had no leader for too long", func(w *link.RouteStatus) float64 { return map[bool]float64{true: 1}[w.Refuses] }, nil},
		{"waiting_bytes", gauge, "Bytes on the way to a group that it has not applied", func(w *link.RouteStatus) float64 { return float64(w.Waiting) }, nil},
		{"refused_requests_total", counter, "Consumers, gets and the like that were refused for want of a leader", func(w *link.RouteStatus) float64 { return float64(w.Requests) }, nil},
	}, list, func(w *link.RouteStatus) string { return groupLabel(w.Group) })
	const refused = "warren_group_refused_messages_total"
	p.head(refused, counter, "Messages that were refused here, and dropped if nobody waited for a confirm")
	for i := range list {
		group := strconv.FormatUint(list[i].Group, 10)
		p.series(refused, label("group", group, "reason", "leader"), float64(list[i].Leaderless))
		p.series(refused, label("group", group, "reason", "full"), float64(list[i].Full))
	}
}
