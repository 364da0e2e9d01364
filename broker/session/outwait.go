package session

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// outwaitQueue waits until it is known whether a queue has ended with its node.
func (r *reader) outwaitQueue(name string) {
	if q := r.queue(topology.CleanName(name)); q != nil && !q.Lasting() {
		r.env.Groups.AwaitOwners(slices.Values([]*topology.Queue{q}), r.torn)
	}
}

// outwaitExchange waits until it is known whether an auto-delete exchange goes with the queues of a node. Else it would be declared, and be
// gone when it is bound.
func (r *reader) outwaitExchange(name string) {
	v := r.catalog().VHost(r.vhost)
	x := v.Exchange(topology.CleanName(name))
	if x == nil || !x.AutoDelete {
		return
	}
	r.env.Groups.AwaitOwners(func(visit func(*topology.Queue) bool) {
		x.Outgoing(func(e *topology.Edge) bool {
			if e.ToExchange {
				return visit(nil)
			}
			return visit(v.Queue(e.Destination))
		})
	}, r.torn)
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
