package session

import (
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
)

// No disk slows a publisher to a queue that is not durable, so it can outrun a consumer that is almost as fast, and fill the memory
// within seconds. It therefore pauses while that queue has consumers and a backlog. The pauses are bounded, because a queue is there
// to take bursts: they leave a publisher about 100 MB a second, however slow the consumers are.
const (
	yieldEvery   = 1 << 20 // bytes published between two looks at a queue
	yieldBacklog = 4 << 20 // bytes ready
	yieldPause   = time.Millisecond
	yieldMax     = 10 * time.Millisecond
)

// published is what a connection has published since it last looked at a queue. owner: reader
type published struct {
	messages, bytes uint64
	route           *routing.Route // of the last message; its first queue is the one that is looked at
}

func (p *published) add(route *routing.Route, bytes int) {
	p.messages, p.bytes, p.route = p.messages+1, p.bytes+uint64(bytes)+queue.DeliveryOverhead, route
}

// yield lets consumers catch up.
func (r *reader) yield() {
	p := r.published
	r.published = published{}
	q := r.catalog().QueueByID(uint64(p.route.Groups[0].Queues[0]))
	if q == nil || q.Lasting() {
		return
	}
	late := time.NewTimer(yieldMax)
	defer late.Stop()
	counts := make(chan queue.Counts, 1)
	var again <-chan time.Time
	ask := func() { r.env.Groups.Counts(q.Group, queue.ID(q.ID), func(c queue.Counts, _ bool) { counts <- c }) }
	for ask(); ; {
		select {
		case c := <-counts:
			if c.Consumers == 0 || c.Ready*(p.bytes/p.messages) <= yieldBacklog {
				return
			}
			again = time.After(yieldPause)
		case <-again:
			ask()
		case <-late.C:
			return
		}
	}
}
