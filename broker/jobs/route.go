package jobs

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/broker/browse"
	"github.com/warrenmq/warren/broker/forward"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
)

// router finds the targets of messages, and records them in a step.
type router struct {
	catalog *topology.Catalog
	rates   *limits.Rates
	task    *Task
	from    *queue.Origin
	move    *queue.Move
	targets map[string]uint32 // indexes into move.Targets, by their text form
	taken   int
	why     queue.Stay        // why the last message could not be routed
	behind  []*topology.Queue // limited queues that the last message reaches after a delay
}

func (r *router) full() bool { return r.taken >= stepMost }

// take adds a message to the step. A message that is not ready, or has no target, stays in its queue.
func (r *router) take(m *browse.Message) bool {
	if m.State != queue.StateReady {
		r.move.Stayed[queue.StayHeld]++
		return true
	}
	r.why, r.behind = queue.StayNowhere, nil
	to, ok := r.route(m)
	if !ok || !r.withinLimits(m, &to) {
		r.move.Stayed[r.why]++
		return true
	}
	name := fmt.Sprint(to)
	at, known := r.targets[name]
	if !known {
		at = uint32(len(r.move.Targets))
		r.targets[name] = at
		r.move.Targets = append(r.move.Targets, to)
	}
	r.move.Take(&m.Stretch, at)
	r.taken++
	return !r.full()
}

// route finds a message's target; ok is false if there is none, or the requester may not use it.
func (r *router) route(m *browse.Message) (to queue.Target, ok bool) {
	t := &r.task.To
	v := r.catalog.VHost(cmp.Or(t.VHost, r.from.VHost))
	switch {
	case !r.may(topology.Read, r.catalog.VHost(r.from.VHost), r.from.Name):
		return to, false
	case t.Word == Nowhere:
		return to, true
	case v == nil:
		return to, false
	case t.Word == Origin:
		home, died := forward.HomeOf(&m.Message)
		to.Home = true
		return to, died && r.toQueue(v, home.Queue, &to)
	case t.Word == Exchange:
		home, died := forward.HomeOf(&m.Message)
		to.Home = true
		return to, died && r.throughExchange(v, home.Exchange, home.Key, m, &to)
	case !t.ByExchange:
		return to, r.toQueue(v, t.Queue, &to)
	}
	to.Publish, to.Exchange = true, t.Exchange
	key := string(m.RoutingKey)
	if t.RoutingKey != nil {
		key, to.KeySet, to.Key = *t.RoutingKey, true, *t.RoutingKey
	}
	return to, r.throughExchange(v, t.Exchange, key, m, &to)
}

func (r *router) toQueue(v *topology.VHost, name string, to *queue.Target) bool {
	q := v.Queue(name)
	if q == nil || queue.ID(q.ID) == r.from.ID || !r.may(topology.Write, v, name) {
		return false
	}
	to.Queues = []queue.ID{queue.ID(q.ID)}
	return true
}

func (r *router) throughExchange(v *topology.VHost, name, key string, m *browse.Message, to *queue.Target) bool {
	x := v.Exchange(name)
	if x != nil && (x.Internal || x.Type == "topic" && r.task.NoTopic) {
		return r.forbid()
	}
	want := routing.NewMessage(key, m.Props)
	want.More = moreKeys(m.Message, to)
	forbidden := func(key string) bool { return !r.mayUseKey(v, x, key) }
	if x == nil || !r.may(topology.Write, v, cmp.Or(name, "amq.default")) || forbidden(key) || slices.ContainsFunc(want.More, forbidden) {
		return false
	}
	want.Through = true // a deduplicating exchange would drop messages that have passed it before
	route := routing.Find(v, x, want)
	to.Queues = queuesOf(route)
	if !route.Arrives(r.catalog, want) || slices.Contains(to.Queues, r.from.ID) {
		return false
	}
	if route.Delays {
		want.Due, want.Undecided = true, true
		route = routing.Find(v, x, want)
		r.behind = route.Paced
	}
	return !slices.Contains(queuesOf(route), r.from.ID)
}

// moreKeys returns the CC and BCC keys by which a message is routed to its target. A routing key that the job sets replaces them.
func moreKeys(m message.Message, to *queue.Target) []string {
	if to.KeySet {
		return nil
	}
	if to.Home {
		m.Flags &^= message.FlagRekeyed
	}
	return forward.MoreKeys(&m)
}

// queuesOf returns the queues on a route, in order.
func queuesOf(route *routing.Route) (list []queue.ID) {
	for _, g := range route.Groups {
		list = append(list, g.Queues...)
	}
	slices.Sort(list)
	return list
}

// withinLimits reports whether the limits allow publishing a message to its target. A message that only changes queues within its vhost
// takes no extra space, so quotas do not apply: dead letters that fill a vhost can be retried.
func (r *router) withinLimits(m *browse.Message, to *queue.Target) bool {
	if len(to.Queues) == 0 {
		return true
	}
	vhost := cmp.Or(r.task.To.VHost, r.from.VHost)
	if (vhost != r.from.VHost || len(to.Queues) > 1) && r.rates.UsedUp(r.catalog, r.task.User, vhost) != nil {
		return r.forbid()
	}
	sizes := limits.SizesOf(r.catalog, r.task.User, vhost).With(r.behind...)
	for _, id := range to.Queues {
		if q := r.catalog.QueueByID(uint64(id)); q != nil {
			sizes = sizes.With(q)
		}
	}
	arrives := m.Message
	if to.Home && len(sizes) > 0 {
		forward.Revive(&arrives)
	}
	return sizes.Refuse(uint64(len(arrives.Body)), arrives.Props) == nil || r.forbid()
}

// may reports whether the requester currently has a permission on a queue or exchange.
func (r *router) may(o topology.Operation, v *topology.VHost, name string) bool {
	return r.allow(v != nil && v.Permission(r.task.User).Permits(o, name))
}

// mayUseKey reports whether the requester may currently publish to an exchange with a routing key.
func (r *router) mayUseKey(v *topology.VHost, x *topology.Exchange, key string) bool {
	p := v.TopicPermission(r.task.User, x.Name)
	return r.allow(x.Type != "topic" || p == nil || p.Permits(topology.Write, key))
}

func (r *router) allow(may bool) bool { return may || r.task.Checked || r.forbid() }

// forbid records that the message stays because its move is forbidden, and returns false.
func (r *router) forbid() bool {
	r.why = queue.StayForbidden
	return false
}
