package queues

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/history"
	"github.com/warrenmq/warren/broker/topology"
)

// Levels of detail for queue objects.
const (
	onlyCounts = iota
	inList
	inFull
)

// queuesAsked asks the leaders of queues for their statistics.
type queuesAsked struct {
	IDs    []uint64  `json:"ids"`
	Detail int       `json:"detail"`
	Query  string    `json:"query"` // specifies the requested history
	Needs  api.Needs `json:"needs"` // the first release ignores it
}

// queuesHere describes queues that are led here.
func (s *API) queuesHere(ctx context.Context, asked queuesAsked) (map[uint64]api.Object, error) {
	s.Nodes.AwaitThaw(ctx)
	queues := s.QueuesByID(asked.IDs)
	objects, ages := map[uint64]api.Object{}, history.AgesOf(asked.Query)
	numbers := s.askQueueNumbers(ctx, queues, asked.Detail)
	for _, q := range queues {
		if n, known := numbers[q.ID]; known {
			o := api.Object{"node": s.Node}
			s.describe(o, q, &n, asked.Detail, ages)
			s.addOwner(o, q)
			if q.Type != classicType {
				o["leader"] = s.Node
			}
			objects[q.ID] = asked.Needs.Keep(o)
		}
	}
	return objects, nil
}

const classicType = "classic"

// describe adds the machine's statistics to a queue object.
func (s *API) describe(o api.Object, q *topology.Queue, n *queueNumbers, detail int, a history.Ages) {
	if detail == onlyCounts {
		addNumbers(o, queueCounters[:countFields], q, &n.Info)
		return
	}
	s.addQueueStats(o, q, n, a)
	if detail == inFull || n.SingleTag != "" { // a list has no nulls
		o["single_active_consumer_tag"] = tagOrNull(n.SingleTag)
	}
	if q.Type == classicType && (detail == inFull || n.ExclusiveTag != "") {
		o["exclusive_consumer_tag"] = tagOrNull(n.ExclusiveTag)
	}
}

// describeAll adds the needed statistics from the leaders to queue objects, asking each node once. Objects whose nodes do not answer stay unchanged.
func (q *request) describeAll(objects []api.Object, queues []*topology.Queue, detail int) {
	s, a, needs := q.API, history.AgesOf(q.HTTP.URL.RawQuery), q.Needs()
	if needs.Only(knownHere) {
		return
	} else if needs.Only(knownWithCounts) {
		detail = onlyCounts
	}
	q.Await(func() { s.Nodes.AwaitThaw(q.Context()) })
	led := s.Groups()
	var numbers map[uint64]queueNumbers
	q.Await(func() { numbers = s.askQueueNumbers(q.Context(), queues, detail) })
	elsewhere := map[uint64]int{} // indexes of the queues that are not led here
	for i, one := range queues {
		n, known := numbers[one.ID]
		if !known {
			elsewhere[one.ID] = i
			continue
		}
		s.describe(objects[i], one, &n, detail, a)
		if detail != onlyCounts {
			s.addOwner(objects[i], one)
		}
	}
	lives := s.Others()
	newHere := func(id uint64) bool {
		return !slices.ContainsFunc(led, func(g *group.Group) bool { return g.ID == id })
	}
	ask := func(whom func(group uint64) []uint64) {
		questions := map[uint64]queuesAsked{}
		for id, i := range elsewhere {
			for _, node := range whom(queues[i].Group) {
				if slices.Contains(lives, node) || node == s.Nodes.Self && newHere(queues[i].Group) {
					questions[node] = queuesAsked{append(questions[node].IDs, id), detail, q.HTTP.URL.RawQuery, needs}
				}
			}
		}
		for _, said := range s.askQueues.Each(q.Context(), questions) {
			for id, o := range said {
				if i, wanted := elsewhere[id]; wanted {
					maps.Copy(objects[i], o)
					delete(elsewhere, id)
				}
			}
		}
	}
	q.Await(func() {
		ask(func(group uint64) []uint64 { return []uint64{s.Nodes.Leader(group)} })
		ask(s.Nodes.Members) // any of them may have become the leader meanwhile
	})
}

// knownHere reports whether a field of a queue needs no answer from its leader.
func knownHere(field string) bool {
	for _, plain := range plainFields {
		if plain.name == field {
			return true
		}
	}
	return field == "state" || field == "members" || field == "online"
}

// knownWithCounts reports whether a field needs no more detail than onlyCounts.
func knownWithCounts(field string) bool {
	return knownHere(field) || field == "node" || field == "leader" ||
		slices.ContainsFunc(queueCounters[:countFields], func(c queueCounter) bool { return c.name == field })
}

// countAsked asks a node for one counter of the listed queues, or of all queues.
type countAsked struct {
	Name string   `json:"name"`
	IDs  []uint64 `json:"ids,omitempty"`
	All  bool     `json:"all"`
}

// ratesHere returns, for each queue led here, the sum of the rates at the given sample indexes. Zeros are omitted.
func (s *API) ratesHere(_ context.Context, rates []int) (map[uint64]float64, error) {
	numbers := map[uint64]float64{}
	here := map[uint64]bool{}
	for _, g := range s.Groups() {
		here[g.ID] = true
	}
	queues := slices.DeleteFunc(slices.Clone(s.AllQueues()), func(q *topology.Queue) bool { return !here[q.Group] })
	for i, rate := range s.history.QueueRates(queues, rates) {
		if rate != 0 {
			numbers[queues[i].ID] = rate
		}
	}
	return numbers, nil
}

// countHere returns one counter of the queues that are led here. Zeros are omitted.
func (s *API) countHere(ctx context.Context, asked countAsked) (map[uint64]float64, error) {
	queues := s.AllQueues()
	if !asked.All {
		queues = s.QueuesByID(asked.IDs)
	}
	count := counterOf(strings.Split(asked.Name, "."))
	if count == nil {
		return nil, api.ErrNotFound
	}
	numbers, whole := s.countLocal(ctx, queues, count)
	if !whole {
		return nil, cluster.ErrNoAnswer
	}
	return numbers, nil
}

// count collects one counter from the leaders of the queues. Zeros are omitted. whole is false if a group or a node did not answer.
func (s *API) count(ctx context.Context, queues []*topology.Queue, name string, count counter, all bool) (numbers map[uint64]float64, whole bool) {
	numbers, whole = s.countLocal(ctx, queues, count)
	others := s.Others()
	if len(others) == 0 {
		return numbers, whole
	}
	asked := countAsked{Name: name, All: all}
	if !all {
		asked.IDs = api.Each(queues, func(q *topology.Queue) uint64 { return q.ID })
	}
	said := s.askCount.Others(ctx, asked)
	for _, some := range said {
		maps.Copy(numbers, some)
	}
	return numbers, whole && len(said) == len(others)
}

// groupLocation is a group's leader and members, by the names of nodes.
type groupLocation struct {
	leader  string   // "" if no leader is known
	members []string // sorted
	online  []string // the members that are alive
}

// locations returns a function that looks up a group's location, and caches the results.
func (s *API) locations() func(group uint64) *groupLocation {
	kept := map[uint64]*groupLocation{}
	nodes := map[uint64]cluster.Node{}
	for _, n := range s.Nodes.Nodes() {
		nodes[n.ID] = n
	}
	return func(group uint64) *groupLocation {
		p := kept[group]
		if p == nil {
			p = s.place(group, nodes)
			kept[group] = p
		}
		return p
	}
}

func (s *API) place(group uint64, nodes map[uint64]cluster.Node) *groupLocation {
	p := &groupLocation{online: []string{}}
	if n := nodes[s.Nodes.Leader(group)]; n.Alive {
		p.leader = n.Name
	}
	for _, id := range s.Nodes.Members(group) {
		p.members = append(p.members, cmp.Or(nodes[id].Name, fmt.Sprint("node ", id))) // it may have been removed
		if nodes[id].Alive {
			p.online = append(p.online, nodes[id].Name)
		}
	}
	slices.Sort(p.members)
	slices.Sort(p.online)
	return p
}

// at returns the node reported for a queue: its leader, or else its first member.
func (p *groupLocation) at() string {
	if p.leader == "" && len(p.members) > 0 {
		return p.members[0]
	}
	return p.leader
}

// stateOf returns a queue's state: crashed (damaged), down (no leader), minority (no quorum) or running.
func stateOf(q *topology.Queue, damage map[uint64]error, p *groupLocation) string {
	switch {
	case !group.Serves(damage[q.Group]):
		return "crashed"
	case p.leader == "":
		return "down"
	case 2*len(p.online) <= len(p.members):
		return "minority"
	}
	return "running"
}
