package broker

import (
	"context"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// Like an AMQP declaration, a declaration here waits at most revisitTime for an ended queue to leave the metadata. It polls every revisitPause.
const (
	revisitTime  = 10 * time.Second
	revisitPause = 20 * time.Millisecond
)

// redeclare notifies a queue that can end by itself that it was declared again, and reports whether that came too late: the queue has then
// left the metadata and must be recreated. In a cluster it fails if the group is unavailable. Sessions have their own version, which is
// ordered after their connection's earlier commands.
func (b *Broker) redeclare(ctx context.Context, q *topology.Queue) (ended bool, err error) {
	if !q.MayEnd(b.config.Cluster != nil) {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, revisitTime)
	defer cancel()
	b.renewLease(ctx, q)
	consumed := false
	for next := time.Tick(revisitPause); b.editor.Catalog().QueueByID(q.ID) != nil; {
		c, known := b.askQueue(ctx, q)
		if !known && ctx.Err() == nil && b.config.Cluster != nil && b.editor.Catalog().QueueByID(q.ID) != nil {
			return false, topology.Unanswered(q.VHost, q.Name)
		}
		if !known && ctx.Err() == nil || known && !c.Absent && !c.Doomed {
			return b.editor.Catalog().QueueByID(q.ID) == nil, nil
		}
		if known {
			consumed = c.Consumers > 0 && !c.Ended
		}
		select {
		case <-next:
		case <-ctx.Done():
			if consumed { // the consumers' node is unreachable, but not yet declared dead
				return b.editor.Catalog().QueueByID(q.ID) == nil, nil
			}
			return false, topology.Unanswered(q.VHost, q.Name)
		}
	}
	return true, nil
}

// renewLease marks a queue that expires when unused as used, and waits until that is applied or has failed.
func (b *Broker) renewLease(ctx context.Context, q *topology.Queue) {
	lease := group.Lease(q, b.config.old())
	if lease == nil {
		return
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	d, leave := b.newDepositor(0, fail)
	defer leave()
	to, err := d.door.Backend(q.Group)
	if err != nil {
		return
	}
	to.Do(lease)
	if d.door.Flush() == nil {
		d.door.Behind(q.Group, func() { fail(nil) })
		<-ctx.Done()
	}
}

// askQueue returns the counts of a queue. known is false if the group is unavailable, or has not answered before ctx ends.
func (b *Broker) askQueue(ctx context.Context, q *topology.Queue) (c queue.Counts, known bool) {
	type answer struct {
		queue.Counts
		known bool
	}
	said := make(chan answer, 1)
	b.groups.Counts(q.Group, queue.ID(q.ID), func(c queue.Counts, ok bool) { said <- answer{c, ok} })
	select {
	case a := <-said:
		return a.Counts, a.known
	case <-ctx.Done():
		return queue.Counts{}, false
	}
}
