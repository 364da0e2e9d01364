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
	p.each("warren_group_", []metric[link.RouteStatus]{
		{"refuses", gauge, "1 while this node rejects new messages and requests for a group, because it has had no leader for too long", func(w *link.RouteStatus) float64 { return map[bool]float64{true: 1}[w.Refuses] }, nil},
		{"waiting_bytes", gauge, "Bytes sent to a group or waiting for it that are not applied yet", func(w *link.RouteStatus) float64 { return float64(w.Waiting) }, nil},
		{"refused_requests_total", counter, "Consumers, gets and other requests rejected because there was no leader", func(w *link.RouteStatus) float64 { return float64(w.Requests) }, nil},
	}, list, func(w *link.RouteStatus) string { return groupLabel(w.Group) })
	const refused = "warren_group_refused_messages_total"
	p.head(refused, counter, "Messages rejected on this node; those published without confirms are dropped")
	for i := range list {
		group := strconv.FormatUint(list[i].Group, 10)
		p.series(refused, label("group", group, "reason", "leader"), float64(list[i].Leaderless))
		p.series(refused, label("group", group, "reason", "full"), float64(list[i].Full))
	}
}
