package queue

import (
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// A message may come back that never reached its client, since the client's node was slow or is gone. Others may have been given
// later ones meanwhile: then it comes out of order, and has to say so. From format.V3 on.

// overtakenBy is the last place of which others than c were given a message.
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

// giveBackUnseen puts messages back that nobody has seen.
func (s *Set) giveBackUnseen(q *queue, c *consumer, back runs.Run, put func(runs.Run)) {
	if s.format >= format.V3 {
		if n := back.CountBefore(q.overtakenBy(c)); n > 0 {
			late := back.Take(n)
			late.Flags |= runs.Redelivered
			put(late)
		}
	}
	if back.Count > 0 {
		put(back)
	}
}
