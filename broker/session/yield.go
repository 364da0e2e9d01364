package session

import (
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
)

// No disk slows a publisher to a non-durable queue, so it can outrun a consumer that is almost as fast, and fill memory within seconds. The
// publisher therefore pauses while such a queue has consumers and a backlog. The pauses are bounded, because a queue exists to absorb
// bursts: a publisher still gets about 100 MB a second, however slow the consumers are.
//
// On a durable queue publishers slow the consumers instead, whose acks queue in the log behind all publishes in flight. So while such a
// queue has consumers and a backlog, a publisher lets the log catch up after every yieldEvery bytes. One without confirms has nothing
// else to keep it back, and pauses as above while the backlog is short: fast consumers then stay within the log's cache, and slow ones do
// not hold it up for long.
const (
	yieldEvery   = 1 << 20 // bytes published between two checks of a queue
	yieldBacklog = 4 << 20 // bytes ready
	shortBacklog = 64 << 20
	yieldPause   = time.Millisecond
	yieldMax     = 10 * time.Millisecond
)

// published is what a connection has published since it last checked a queue. owner: reader
type published struct {
	messages, bytes uint64
	route           *routing.Route // of the last message; its first queue is the one checked
	confirm         bool           // that message is to be confirmed
}

func (p *published) add(route *routing.Route, bytes int, confirm bool) {
	p.messages, p.bytes, p.route, p.confirm = p.messages+1, p.bytes+uint64(bytes)+queue.DeliveryOverhead, route, confirm
}

// backlog caches the backlog of the durable queue that a connection publishes to, as it was when last checked.
type backlog struct {
	asking atomic.Bool
	bytes  atomic.Uint64
}

// backlog returns the bytes that a queue's consumers are behind, assuming messages of this average size; 0 if it has none.
func (p *published) backlog(c queue.Counts) uint64 {
	if c.Consumers == 0 {
		return 0
	}
	return c.Ready * (p.bytes / p.messages)
}

// yield lets consumers catch up.
func (r *reader) yield() {
	p := r.published
	r.published = published{}
	switch q := r.catalog().QueueByID(uint64(p.route.Groups[0].Queues[0])); {
	case q == nil || q.Type == "stream":
	case q.Lasting():
		r.yieldLog(q, &p)
	default:
		r.yieldTime(q, &p)
	}
}

// yieldLog waits, for at most yieldMax, until nothing is in flight to a queue that had a backlog. Whether it has one is not waited for,
// since the leader may be remote.
func (r *reader) yieldLog(q *topology.Queue, p *published) {
	if r.backlog.asking.CompareAndSwap(false, true) {
		r.env.Groups.Counts(q.Group, queue.ID(q.ID), func(c queue.Counts, _ bool) {
			r.backlog.bytes.Store(p.backlog(c))
			r.backlog.asking.Store(false)
		})
	}
	switch bytes := r.backlog.bytes.Load(); {
	case bytes <= yieldBacklog:
		return
	case bytes <= shortBacklog && !p.confirm:
		r.yieldTime(q, p)
		return
	}
	late, applied := time.NewTimer(yieldMax), make(chan struct{})
	defer late.Stop()
	r.door.Behind(q.Group, func() { close(applied) })
	select {
	case <-applied:
	case <-late.C:
	}
}

// yieldTime waits, for at most yieldMax, until a queue has no backlog.
func (r *reader) yieldTime(q *topology.Queue, p *published) {
	late := time.NewTimer(yieldMax)
	defer late.Stop()
	counts := make(chan queue.Counts, 1)
	var again <-chan time.Time
	ask := func() { r.env.Groups.Counts(q.Group, queue.ID(q.ID), func(c queue.Counts, _ bool) { counts <- c }) }
	for ask(); ; {
		select {
		case c := <-counts:
			if p.backlog(c) <= yieldBacklog {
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
