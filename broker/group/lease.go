package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// Lease returns the command that lets the time begin anew for which a queue may be unused; nil: there is no such time. It is for whoever declares a queue
// that is there, or asks for it. For quorum queues that is no use, as in RabbitMQ. A queue that has ended stays so, unless the group is old: before
// format.V3 there is only its declaration. A queue whose time has been taken away gets one too: who waits for it is behind that change in the log.
func Lease(q *topology.Queue, old bool) queue.Command {
	if !q.MayExpire() || q.Config.Type != queue.Classic && q.Config.ExpiresMs != queue.None {
		return nil
	}
	if old {
		return declare(q)
	}
	return &queue.Extend{Queue: queue.ID(q.ID)}
}
