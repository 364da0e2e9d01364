package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// countChunk is how many queues a group is asked about at a time. It bounds the delay to the group's messages.
const countChunk = 2000

// AskParts runs look on the groups led here, all groups concurrently, on a chunk of queues at a time. Calls of take, which receives the
// results, are serialised. AskParts reports whether all groups answered.
func AskParts[T any](ctx context.Context, s *Self, queues []*topology.Queue, look func(*queue.Set, []*topology.Queue) T, take func(T)) bool {
	ofGroup := map[uint64][]*topology.Queue{}
	for _, q := range queues {
		ofGroup[q.Group] = append(ofGroup[q.Group], q)
	}
	var mu sync.Mutex // serialises take, and guards whole
	whole := true
	ask := func(g *group.Group, part []*topology.Queue) bool {
		some, err := group.Asked(ctx, g, func(set *queue.Set) T { return look(set, part) })
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			whole = false
			return false
		}
		take(some)
		return true
	}
	var asking TaskGroup
	for _, g := range s.Groups() {
		asking.Go(func() {
			for part := range slices.Chunk(ofGroup[g.ID], countChunk) {
				if !ask(g, part) {
					return
				}
			}
		})
	}
	asking.Wait()
	return whole
}

// QueuesIn returns the queues of vhosts, in order.
func QueuesIn(vhosts []*topology.VHost) (all []*topology.Queue) {
	for _, v := range vhosts {
		all = slices.AppendSeq(all, v.Queues)
	}
	return all
}

// QueuesByID returns the queues with the given IDs, skipping those that do not exist.
func (s *Self) QueuesByID(ids []uint64) (queues []*topology.Queue) {
	c := s.Editor.Catalog()
	for _, id := range ids {
		if q := c.QueueByID(id); q != nil {
			queues = append(queues, q)
		}
	}
	return queues
}

// queueLists caches the list of queues of some vhosts, for as long as the vhosts are unchanged.
type queueLists struct {
	mu     sync.Mutex // guards what follows
	vhosts []*topology.VHost
	queues []*topology.Queue
	names  []string
	used   bool // since the sampler's last round
}

// QueueList returns the queues of vhosts and their names, in order. The slices are shared and must not be modified.
func (s *Self) QueueList(vhosts []*topology.VHost) (queues []*topology.Queue, names []string) {
	l := &s.lists
	l.mu.Lock()
	queues, names = l.queues, l.names
	same := slices.Equal(l.vhosts, vhosts)
	l.used = l.used || same
	l.mu.Unlock()
	if same {
		return queues, names
	}
	queues = QueuesIn(vhosts)
	names = api.Each(queues, func(q *topology.Queue) string { return q.Name })
	l.mu.Lock()
	l.vhosts, l.queues, l.names, l.used = vhosts, queues, names, true
	l.mu.Unlock()
	return queues, names
}

// ForgetLists drops the cached list of queues if it has not been used since the previous call.
func (s *Self) ForgetLists() {
	l := &s.lists
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.used {
		l.vhosts, l.queues, l.names = nil, nil, nil
	}
	l.used = false
}

// AllQueues returns the queues of all vhosts.
func (s *Self) AllQueues() []*topology.Queue {
	queues, _ := s.QueueList(slices.Collect(s.Editor.Catalog().VHosts))
	return queues
}
