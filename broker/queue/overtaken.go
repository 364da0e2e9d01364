package queue

import (
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// A message may be requeued without ever having reached its client, because the client's node was slow or is gone. If other consumers have
// received later messages in the meantime, it is delivered out of order and must be marked redelivered. From format.V3 on.

// overtakenBy returns the latest place of any message delivered to a consumer other than c.
func (q *queue) overtakenBy(c *consumer) runs.Place {
	reach := q.reach
	for _, list := range [...][]*consumer{q.consumers, q.detached} {
		for _, other := range list {
			if other != c && other.reach.After(reach) {
				reach = other.reach
			}
		}
	}
	return reach
}

// requeueUndelivered requeues messages that no client has seen, and marks those before reach, which is from overtakenBy, as redelivered.
func (s *Set) requeueUndelivered(reach runs.Place, back runs.Run, put func(runs.Run)) {
	if s.format >= format.V3 {
		if n := back.CountBefore(reach); n > 0 {
			late := back.Take(n)
			late.Flags |= runs.Redelivered
			put(late)
		}
	}
	if back.Count > 0 {
		put(back)
	}
}
