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

// CountAnew is how many queues are counted anew for every page. Where there are more, an order by a counter is made of what
// the sampler has last seen, as RabbitMQ does: a page then waits for no group, and a group counts once in five seconds
// however many pages are asked for.
const CountAnew = 1000

// tallies is counters of all queues, kept as long as somebody asks for them. It is safe for concurrent use. There are no
// more than queues have counters.
type tallies struct {
	mu   sync.Mutex // guards what follows
	kept map[string]*tally
}

// tally is one counter of all queues.
type tally struct {
	ready   chan struct{} // closed once there are numbers
	name    string
	count   counter
	numbers atomic.Pointer[map[uint64]float64] // by queue; what is not in it is 0
	used    bool                               // since the sampler's last round
}

// find returns a counter by its name; ours tells that it is new, and for the caller to fill.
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

// fill gives the numbers to those who wait for them. What is not whole is not kept.
func (c *tallies) fill(name string, t *tally, numbers map[uint64]float64, whole bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !whole && c.kept[name] == t {
		delete(c.kept, name)
	}
	t.numbers.Store(&numbers)
	close(t.ready)
}

// wanted returns what has been used since the last round, and forgets the rest.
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

// counterColumn returns a counter of queues. A queue that nothing is known of counts nothing.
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

// countOnce returns a counter of all queues: what is kept, or else what the groups say. Who asks for it meanwhile waits.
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

// Recount counts anew what somebody has asked for since the last round.
func (s *API) Recount(ctx context.Context) {
	for _, t := range s.tallies.wanted() {
		if numbers, whole := s.count(ctx, s.AllQueues(), t.name, t.count, true); whole {
			t.numbers.Store(&numbers)
		}
	}
}

// countLocal lets the groups that are led here count. What is 0 is left out; whole is false if a group did not answer.
func (s *API) countLocal(ctx context.Context, queues []*topology.Queue, count counter) (numbers map[uint64]float64, whole bool) {
	numbers = map[uint64]float64{}
	look := func(set *queue.Set, part []*topology.Queue) map[uint64]float64 { return countIn(set, part, count) }
	whole = cluster.AskParts(ctx, s.Self, queues, look, func(some map[uint64]float64) { maps.Copy(numbers, some) })
	return numbers, whole
}

// countIn returns a counter of the queues of a machine, but for what is 0.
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
