package broker

import (
	"context"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// queueGone deletes the metadata of a queue that ended by itself. If the store rejects the change, done is called anyway and the deletion is retried.
func (b *Broker) queueGone(id queue.ID, done func()) {
	q := b.editor.Catalog().QueueByID(uint64(id))
	if q == nil {
		done()
		return
	}
	go func() {
		err := b.editor.DeleteQueue(context.Background(), q.VHost, q.Name, q.ID, nil)
		done()
		if err == nil {
			return
		}
		if b.lateQueues.Add(1) == 1 { // log only the first: thousands may end at the same time
			b.config.Logger.Error().Err(err).Str("vhost", q.VHost).Str("queue", q.Name).
				Msg("a queue that ended is still in the metadata; its removal is tried again, as is that of others which end meanwhile")
		}
		b.removeLate(q)
		if b.lateQueues.Add(-1) == 0 && b.running.Err() == nil {
			b.config.Logger.Info().Msg("no queue that ended waits for its removal any more")
		}
	}()
}

// lateEvery is the interval between attempts to delete such a queue.
const lateEvery = time.Second

// removeLate deletes a queue that could not be deleted when it ended, as soon as the store accepts changes. Until then its name exists, and
// a message for it recreates it, empty and with nothing to end it again. If it has a consumer again it stays, and ends with that consumer.
// Once another node leads, the queue is left to that one, which lets clients declare it when an attempt in flight is over.
func (b *Broker) removeLate(q *topology.Queue) {
	for next := time.Tick(lateEvery); b.await(next); {
		counts, known := b.askQueue(b.running, q)
		leading := b.groups.links.Stays(q.Group) || b.groups.links.Leading(q.Group)
		if counts.Consumers > 0 || known && (!leading || !counts.Absent && !counts.Doomed) {
			if g := b.groups.at(q.Group); g != nil {
				g.Stays(queue.ID(q.ID))
			}
			return
		}
		if known && b.editor.DeleteQueue(b.running, q.VHost, q.Name, q.ID, nil) == nil {
			return
		}
	}
}
