package metrics

import (
	"slices"

	"github.com/warrenmq/warren/broker/queue"
)

// used writes the usage per user and vhost.
func (s *Server) used(p *page) {
	if s.Usage == nil {
		return
	}
	var list []queue.AccountUsage
	s.Usage(func(a queue.Account, u queue.Usage) { list = append(list, queue.AccountUsage{Account: a, Usage: u}) })
	slices.SortFunc(list, queue.ByAccount)
	p.each("warren_usage_", []metric[queue.AccountUsage]{
		{"published_total", counter, "Messages that users have published", func(u *queue.AccountUsage) float64 { return float64(u.Published) }, nil},
		{"published_bytes_total", counter, "Bytes of these", func(u *queue.AccountUsage) float64 { return float64(u.PublishedBytes) }, nil},
		{"delivered_total", counter, "Messages delivered to users", func(u *queue.AccountUsage) float64 { return float64(u.Delivered) }, nil},
		{"delivered_bytes_total", counter, "Bytes of these", func(u *queue.AccountUsage) float64 { return float64(u.DeliveredBytes) }, nil},
		{"stored_byte_seconds_total", counter, "Bytes held by users' queues, multiplied by the time they were held", func(u *queue.AccountUsage) float64 { return float64(u.StoredByteSeconds) }, nil},
		{"connection_seconds_total", counter, "Time that connections were open", func(u *queue.AccountUsage) float64 { return float64(u.ConnectionMs) / 1000 }, nil},
		{"requests_total", counter, "Requests of the HTTP API", func(u *queue.AccountUsage) float64 { return float64(u.Requests) }, nil},
	}, list, func(u *queue.AccountUsage) string { return label("vhost", u.VHost, "user", u.User) })
}
