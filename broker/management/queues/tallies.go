package queues

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// CountAnew is the number of queues up to which every page counts them afresh. Above it, sorting by a counter uses the values of the
// sampler's last round, as in RabbitMQ. A page then waits for no group, and a group counts once every five seconds however many pages are
// requested.
const CountAnew = 1000

// tallies caches counters of all queues for as long as clients keep requesting them. It has at most one entry per kind of counter. It is
// safe for concurrent use.
type tallies struct {
	mu   sync.Mutex // guards what follows
	kept map[string]*tally
}

// tally is one counter of all queues.
type tally struct {
	ready   chan struct{} // closed once there are numbers
	name    string
	count   counter
	numbers atomic.Pointer[map[uint64]float64] // by queue ID; a missing queue counts 0
	used    bool                               // since the sampler's last round
}

// find returns the tally with a name. ours reports that it is new, and that the caller must fill it.
func (c *tallies) find(name string, count counter) (t *tally, ours bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t = c.kept[name]
	if t == nil {
		t, ours = &tally{ready: make(chan struct{}), name: name, count: count}, true
		if c.kept == nil {
			c.kept = map[string]*tally{}
		}
		c.kept[name] = t
	}
	t.used = true
	return t, ours
}

// fill publishes the numbers to the waiting requests. Incomplete numbers are not cached.
func (c *tallies) fill(name string, t *tally, numbers map[uint64]float64, whole bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !whole && c.kept[name] == t {
		delete(c.kept, name)
	}
	t.numbers.Store(&numbers)
	close(t.ready)
}

// wanted returns the tallies that were used since the last round, and drops the rest.
func (c *tallies) wanted() (list []*tally) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, t := range c.kept {
		switch {
		case t.numbers.Load() == nil: // it is being filled
		case t.used:
			t.used = false
			list = append(list, t)
		default:
			delete(c.kept, name)
		}
	}
	return list
}

// counterColumn returns one counter of each queue. A queue without data counts 0.
func (s *API) counterColumn(ctx context.Context, queues []*topology.Queue, name string, count counter) api.Column {
	c := api.Column{Numbers: make([]float64, len(queues))}
	var numbers map[uint64]float64
	if len(queues) <= CountAnew {
		numbers, _ = s.count(ctx, queues, name, count, false)
	} else {
		numbers = s.countOnce(ctx, name, count)
	}
	for i, q := range queues {
		c.Numbers[i] = numbers[q.ID]
	}
	return c
}

// countOnce returns one counter of all queues, from the cache or else from the groups. Concurrent callers wait for the first one's result.
func (s *API) countOnce(ctx context.Context, name string, count counter) map[uint64]float64 {
	t, ours := s.tallies.find(name, count)
	if ours {
		numbers, whole := s.count(ctx, s.AllQueues(), name, count, true)
		s.tallies.fill(name, t, numbers, whole)
	}
	select {
	case <-t.ready:
		return *t.numbers.Load()
	case <-ctx.Done():
		return nil
	}
}

// Recount refreshes the counters that were requested since the last round.
func (s *API) Recount(ctx context.Context) {
	for _, t := range s.tallies.wanted() {
		if numbers, whole := s.count(ctx, s.AllQueues(), t.name, t.count, true); whole {
			t.numbers.Store(&numbers)
		}
	}
}

// countLocal collects one counter from the groups that are led here. Zeros are omitted. whole is false if a group did not answer.
func (s *API) countLocal(ctx context.Context, queues []*topology.Queue, count counter) (numbers map[uint64]float64, whole bool) {
	numbers = map[uint64]float64{}
	look := func(set *queue.Set, part []*topology.Queue) map[uint64]float64 { return countIn(set, part, count) }
	whole = cluster.AskParts(ctx, s.Self, queues, look, func(some map[uint64]float64) { maps.Copy(numbers, some) })
	return numbers, whole
}

// countIn returns one counter of some queues of a machine. Zeros are omitted.
func countIn(set *queue.Set, queues []*topology.Queue, count counter) map[uint64]float64 {
	numbers := map[uint64]float64{}
	for _, q := range queues {
		if info, ok := set.Info(queue.ID(q.ID)); ok {
			if n, _ := api.Number(count(q, &info)); n != 0 {
				numbers[q.ID] = n
			}
		}
	}
	return numbers
}
