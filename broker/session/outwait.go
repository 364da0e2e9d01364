package session

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// outwaitQueue waits until it is known whether a queue has ended with its node, or with another connection. While no node is silent, revisit does so
// for a shared one that may end by itself, and lets other channels go on.
func (r *reader) outwaitQueue(name string) {
	q := r.queue(topology.CleanName(name))
	if q == nil || q.Lasting() || q.Owner == r.owner() {
		return
	}
	if q.Exclusive || !q.EndsByItself() || r.env.Groups.Silent() {
		r.env.Groups.AwaitOwners(slices.Values([]*topology.Queue{q}), r.torn)
	}
}

// outwaitExchange waits until it is known whether an auto-delete exchange goes with its queues. Else it would be declared, and be gone when it is bound.
func (r *reader) outwaitExchange(name string) {
	v := r.catalog().VHost(r.vhost)
	x := v.Exchange(topology.CleanName(name))
	if x == nil || !x.AutoDelete {
		return
	}
	r.env.Groups.AwaitOwners(func(visit func(*topology.Queue) bool) { keepers(v, x, map[string]bool{}, visit) }, r.torn)
}

// keepers visits the queues that keep an auto-delete exchange from going, also through others of its kind, and nil for what does not end by itself or
// with an owner. It tells whether visit wants more.
func keepers(v *topology.VHost, x *topology.Exchange, seen map[string]bool, visit func(*topology.Queue) bool) (more bool) {
	if x == nil || !x.AutoDelete {
		return visit(nil)
	}
	if seen[x.Name] {
		return true
	}
	seen[x.Name] = true
	for e := range x.Outgoing {
		switch q := v.Queue(e.Destination); {
		case e.ToExchange:
			more = keepers(v, v.Exchange(e.Destination), seen, visit)
		case q != nil && q.Lasting() && !q.EndsByItself():
			more = visit(nil)
		default:
			more = visit(q)
		}
		if !more {
			return false
		}
	}
	return true
}

// outwaitConsumer asks again for a consumer that another one is in the way of, and tells whether it does. It does if a node is silent: the other may be
// this client's own, which goes when that node is given up.
func (w *writer) outwaitConsumer(wish *consumerWish, outcome queue.Outcome, since time.Time, ask func(w *writer)) bool {
	if outcome != queue.ExclusiveUse || time.Since(since) > unheardTime {
		return false
	}
	if wish.outwaits = wish.outwaits || w.env.Groups.Silent(); wish.outwaits {
		time.AfterFunc(unheardPauseMax, func() { w.box.order(ask) })
	}
	return wish.outwaits
}
