package broker

import (
	"context"
	"errors"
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
	decided := time.Now()
	go func() {
		err := b.attemptRemoval(context.Background(), q, decided, b.removeEnded)
		done()
		if err == nil || b.running.Err() != nil { // a stopping broker leaves the queue to the next leader, or to its next start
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

// removeTime bounds an attempt to delete such a queue. A new leader of its group waits one second longer before it fences the store.
const removeTime = 5 * time.Second

// Thousands of queues may end at once in a cluster. If all their attempts waited in the Editor, other changes would time out behind them, and some
// attempts would reach the store with no time left, which fails their whole batch.
const (
	// removalsMax is how many attempts are made at a time: enough to fill the Editor's batches.
	removalsMax = 128
	// removalWait is how much of its removeTime an attempt may wait for those. Then it fails, having sent nothing.
	removalWait = 2 * time.Second
)

var errManyRemovals = errors.New("too many other queues are being removed")

// attemptRemoval calls remove in its turn. Its time counts from when this node decided on it as the leader.
func (b *Broker) attemptRemoval(ctx context.Context, q *topology.Queue, decided time.Time, remove func(context.Context, *topology.Queue) error) error {
	if b.editor.Shared {
		select {
		case b.removals <- struct{}{}:
			defer func() { <-b.removals }()
		case <-time.After(time.Until(decided.Add(removalWait))):
			return errManyRemovals
		}
	}
	ctx, cancel := context.WithDeadline(ctx, decided.Add(removeTime))
	defer cancel()
	return remove(ctx, q)
}

func (b *Broker) removeEnded(ctx context.Context, q *topology.Queue) error {
	return b.editor.DeleteQueue(ctx, q.VHost, q.Name, q.ID, nil)
}

// consumersEvery is how often an attempt that waits for the metadata looks for consumers.
const consumersEvery = 100 * time.Millisecond

var errMayBeUsed = errors.New("the queue may have a consumer again")

// removeUnused is removeEnded for a queue that may have come back. It gives up when it sees a consumer, but cannot recall a change that
// the store already has.
func (b *Broker) removeUnused(ctx context.Context, q *topology.Queue) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	unused := func() bool {
		counts, known := b.askQueue(ctx, q)
		return known && counts.Consumers == 0
	}
	if !unused() {
		return errMayBeUsed
	}
	result := make(chan error, 1)
	go func() { result <- b.removeEnded(ctx, q) }()
	for next := time.Tick(consumersEvery); ; {
		select {
		case err := <-result:
			return err
		case <-next:
			if b.groups.has(q) && !unused() {
				cancel()
				return <-result
			}
		}
	}
}

// lateEvery is the interval between attempts to delete such a queue.
const lateEvery = time.Second

// removeLate deletes a queue that could not be deleted when it ended, as soon as the store accepts changes. Until then its name exists, and
// a message for it recreates it, empty and with nothing to end it again. If it has a consumer again it stays, and ends with that consumer.
// Once another node leads, the queue is left to that one, which lets clients declare it when an attempt in flight is fenced off.
func (b *Broker) removeLate(q *topology.Queue) {
	for next := time.Tick(lateEvery); b.await(next); {
		counts, known := b.askQueue(b.running, q)
		decided := time.Now()
		leading := b.groups.links.Stays(q.Group) || b.groups.links.Leading(q.Group)
		if counts.Consumers > 0 || known && (!leading || !counts.Absent && !counts.Doomed) {
			if g := b.groups.at(q.Group); g != nil {
				g.Stays(queue.ID(q.ID))
			}
			return
		}
		if known && b.attemptRemoval(b.running, q, decided, b.removeUnused) == nil {
			return
		}
	}
}
