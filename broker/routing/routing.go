// Package routing determines which queues a message goes to.
//
// It is pure: a Catalog and a message in, a Route out. Find walks from the exchange along its bindings, through exchange-to-exchange
// bindings, and to the alternate exchange wherever a hop yields nothing. Each exchange is visited and each queue added at most once.
package routing

import (
	"slices"
	"sync"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Route is where a message goes. It does not change, and is valid for as long as the Catalog it was found in.
type Route struct {
	Groups []GroupQueues
	// Kept means that the route depends only on the bindings and the routing key, so it may be cached.
	Kept bool
	// AnyKey means that the route is the same for all routing keys: it passes only fanout exchanges.
	AnyKey bool
	// Held means that the route passes an exchange with a hidden queue, which reads the message's headers.
	Held bool
	// Delays means that one of these exchanges holds the message back for its x-delay.
	Delays bool
	// Relays means that one of them deduplicates: it passes the message on a moment after it has stored it.
	Relays bool
	// Unroutable means that no queue receives the message now, except possibly hidden queues, and none is sure to from a deduplicating exchange.
	Unroutable bool
	// Paced are the route's queues whose policies set limits; see topology.Queue.Paced.
	Paced []*topology.Queue
}

// GroupQueues is the queues of a route that one group holds.
type GroupQueues struct {
	Group  uint64
	Queues []queue.ID

	checked, early bool // cached by Early
}

// Early reports whether all of the queues can take queue.Batch.PublishEarly. The first answer is kept. Only for the route's publisher.
func (g *GroupQueues) Early(c *topology.Catalog) bool {
	if !g.checked {
		g.checked, g.early = true, !slices.ContainsFunc(g.Queues, func(id queue.ID) bool {
			q := c.QueueByID(uint64(id))
			return q == nil || !q.Lasting() || !q.Config.TakesEarly()
		})
	}
	return g.early
}

// Empty reports whether the message goes nowhere.
func (r *Route) Empty() bool { return len(r.Groups) == 0 }

// Copies returns the number of queues that get the message.
func (r *Route) Copies() (n uint64) {
	for i := range r.Groups {
		n += uint64(len(r.Groups[i].Queues))
	}
	return n
}

// Message is the part of a message that routing uses.
type Message struct {
	matching.Message
	// More are the additional routing keys, from CC and BCC.
	More []string
	// Released is the exchange whose hidden queue released the message, if any. It does not hold the message again.
	Released string
	// Through makes the message bypass the hidden queues of deduplicating exchanges: the route is where they would send it.
	Through bool
	// Due does the same for delaying exchanges.
	Due bool
}

// NewMessage returns a Message for a routing key and properties, which are borrowed.
func NewMessage(key string, props protocol.Properties) *Message {
	headers, _ := props.Headers()
	return &Message{Key: key, Properties: props, Headers: headers}
}

// Keys returns a message's routing key and the additional ones in its header CC.
func Keys(own []byte, props protocol.Properties) []string {
	keys := []string{string(own)}
	headers, _ := props.Headers()
	value, _ := headers.Lookup("CC")
	list, _ := value.Array()
	for element := range list.Each {
		if element.Tag == 'S' {
			keys = append(keys, string(element.Data))
		}
	}
	return keys
}

// Find returns the route of a message that was published to exchange x of vhost v.
func Find(v *topology.VHost, x *topology.Exchange, m *Message) *Route {
	w := walk{v: v, m: m, route: &Route{Kept: len(m.More) == 0, AnyKey: true, Unroutable: true}}
	w.visit(x)
	for len(w.pending) > 0 {
		next := w.pending[len(w.pending)-1]
		w.pending = w.pending[:len(w.pending)-1]
		w.visit(next)
	}
	w.end()
	return w.route
}

// walk is the state of one Find.
type walk struct {
	v       *topology.VHost
	m       *Message
	route   *Route
	pending []*topology.Exchange
	seen    []*topology.Exchange
	many    map[*topology.Exchange]struct{} // replaces seen once that is too long to scan
	found   bool
	queues  map[uint64]struct{} // queues on the route, once there are too many to scan
}

// end returns what the walk has borrowed.
func (w *walk) end() {
	if w.queues != nil && len(w.queues) <= reusedMax {
		clear(w.queues)
		queueSets.Put(w.queues)
	}
}

func (w *walk) visit(x *topology.Exchange) {
	if !w.visited(x) {
		w.hop(x)
	}
}

// hop adds the targets that one exchange selects or, if there are none, its alternate exchange.
func (w *walk) hop(x *topology.Exchange) {
	w.found = false
	w.route.AnyKey = w.route.AnyKey && x.Type == "fanout"
	if x.Memory != nil && x.Name != w.m.Released && w.hold(x) {
		return
	}
	w.match(x, &w.m.Message)
	if len(w.m.More) > 0 && !matching.PicksOne(x.Index) {
		more := w.m.Message
		for _, more.Key = range w.m.More {
			w.match(x, &more)
		}
	}
	if w.found || x.Alternate == "" {
		return
	}
	if alternate := w.v.Exchange(x.Alternate); alternate != nil {
		w.pending = append(w.pending, alternate)
	}
}

// visited reports whether the walk has already visited an exchange, and marks it as visited.
func (w *walk) visited(x *topology.Exchange) bool {
	if w.many == nil {
		if slices.Contains(w.seen, x) {
			return true
		}
		if w.seen = append(w.seen, x); len(w.seen) < searchMax {
			return false
		}
		w.many = map[*topology.Exchange]struct{}{}
		for _, x := range w.seen {
			w.many[x] = struct{}{}
		}
		return false
	}
	_, was := w.many[x]
	w.many[x] = struct{}{}
	return was
}

func (w *walk) match(x *topology.Exchange, m *matching.Message) {
	if x.Name == "" {
		if q := w.v.Queue(m.Key); q != nil {
			w.take(q.Target)
		}
		return
	}
	w.route.Kept = w.route.Kept && x.Index.ByKey()
	x.Index.Match(m, w.take)
}

func (w *walk) take(t *matching.Target) {
	w.found = true
	if !t.Exchange {
		w.route.Unroutable = false
		if w.route.add(t, &w.queues) && w.v.Paces() {
			w.pace(t.Name)
		}
		return
	}
	if x := w.v.Exchange(t.Name); x != nil {
		w.pending = append(w.pending, x)
	}
}

// pace adds a queue to Route.Paced if its policies set limits.
func (w *walk) pace(name string) {
	if q := w.v.Queue(name); q != nil && q.Paced() {
		w.route.Paced = append(w.route.Paced, q)
	}
}

// searchMax is the number of queues or exchanges from which a walk uses a map instead of a linear scan.
const searchMax = 16

// queueSets are empty maps for walk.queues. Growing a new one would be most of the work for a key that is used once.
var queueSets = sync.Pool{New: func() any { return map[uint64]struct{}{} }}

// reusedMax is the most queues of a map that is reused: every later walk has to clear all of its room.
const reusedMax = 4096

// add puts a queue on the route, and reports whether it is new there.
func (r *Route) add(t *matching.Target, taken *map[uint64]struct{}) bool {
	id := queue.ID(t.Queue)
	for i := range r.Groups {
		g := &r.Groups[i]
		if g.Group != t.Group {
			continue
		}
		if r.has(g, id, taken) {
			return false
		}
		g.Queues = append(g.Queues, id)
		return true
	}
	if *taken != nil {
		(*taken)[t.Queue] = struct{}{}
	}
	r.Groups = append(r.Groups, GroupQueues{Group: t.Group, Queues: []queue.ID{id}})
	return true
}

// has reports whether a group's part of the route already contains a queue, and adds it to the map if one is in use.
func (r *Route) has(g *GroupQueues, id queue.ID, taken *map[uint64]struct{}) bool {
	if *taken == nil {
		if len(g.Queues) < searchMax {
			return slices.Contains(g.Queues, id)
		}
		*taken = queueSets.Get().(map[uint64]struct{})
		for _, group := range r.Groups {
			for _, q := range group.Queues {
				(*taken)[uint64(q)] = struct{}{}
			}
		}
	}
	before := len(*taken)
	(*taken)[uint64(id)] = struct{}{}
	return len(*taken) == before
}
