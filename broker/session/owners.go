package session

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// awaitQueueOwner waits until it is known whether a queue has ended with its node or with another connection. While all nodes are
// reachable, redeclare does this for a non-exclusive queue that can end by itself, without blocking other channels.
func (r *reader) awaitQueueOwner(name string) {
	q := r.queue(topology.CleanName(name))
	if q == nil || q.Lasting() || q.Owner == r.owner() {
		return
	}
	if q.Exclusive || !q.EndsByItself() || r.env.Groups.Silent() {
		r.env.Groups.AwaitOwners(slices.Values([]*topology.Queue{q}), r.torn)
	}
}

// awaitExchangeOwners waits until it is known whether an auto-delete exchange is about to be deleted with its queues. Otherwise it could be
// declared and then vanish before it is bound.
func (r *reader) awaitExchangeOwners(name string) {
	v := r.catalog().VHost(r.vhost)
	x := v.Exchange(topology.CleanName(name))
	if x == nil || !x.AutoDelete {
		return
	}
	r.env.Groups.AwaitOwners(func(visit func(*topology.Queue) bool) { keepers(v, x, map[string]bool{}, visit) }, r.torn)
}

// keepers visits the queues that keep an auto-delete exchange alive, directly or through other auto-delete exchanges. It passes nil for a
// destination that ends neither by itself nor with an owner. It reports whether visit wants to continue.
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

// retryExclusiveUse retries a basic.consume that conflicts with another consumer, and reports whether it does. It retries if a node is
// unreachable: the other consumer may be this client's own, which is removed when that node is declared dead.
func (w *writer) retryExclusiveUse(wish *consumeRequest, outcome queue.Outcome, since time.Time, ask func(w *writer)) bool {
	if outcome != queue.ExclusiveUse || time.Since(since) > retryTimeout {
		return false
	}
	if wish.outwaits = wish.outwaits || w.env.Groups.Silent(); wish.outwaits {
		time.AfterFunc(retryPauseMax, func() { w.box.order(ask) })
	}
	return wish.outwaits
}
