package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// Lease returns the command that restarts a queue's expiry timer; nil: the queue has none. It is for a declaration, passive or not, of an
// existing queue. For quorum queues that does not count as use, as in RabbitMQ. A deleted queue stays deleted, unless old is set: before
// format.V3 the only such command is Declare. A queue whose expiry has been removed gets a command too, so that a caller who waits for it
// is ordered after that change in the log.
func Lease(q *topology.Queue, old bool) queue.Command {
	if !q.MayExpire() || q.Config.Type != queue.Classic && q.Config.ExpiresMs != queue.None {
		return nil
	}
	if old {
		return declare(q)
	}
	return &queue.Extend{Queue: queue.ID(q.ID)}
}
