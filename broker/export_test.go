package broker

import (
	"context"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
)

// Editor lets tests change what AMQP cannot: vhosts, users, permissions.
func (b *Broker) Editor() *topology.Editor { return b.editor }

// Registry has the connections.
func (b *Broker) Registry() *session.Registry { return b.registry }

// Admits gives the newest revision of other nodes whose batches do not wait here.
func (b *Broker) Admits() int64 { return b.groups.links.Revision() }

// Account does at once what the broker does every ten seconds about what users pay for.
func (b *Broker) Account() { b.accountant.work(context.Background()) }

// StandStill makes it seem that the node was frozen for some time since it has last counted what users pay for.
func (b *Broker) StandStill(d time.Duration) {
	b.accountant.mu.Lock()
	defer b.accountant.mu.Unlock()
	b.accountant.looked = b.accountant.looked.Add(-d)
}

// LettersWait tells whether dead letters wait in any outbox, also in those of queues that were deleted.
func (b *Broker) LettersWait(ctx context.Context) (wait bool) {
	for _, g := range *b.groups.open.Load() {
		some, err := group.Asked(ctx, g, func(s *queue.Set) (some bool) {
			s.Pending(func(e queue.Effect) { some = some || e.Kind == queue.DeadLetters })
			return some
		})
		wait = wait || some || err != nil
	}
	return wait
}

// CountedExchanges is for how many exchanges the broker keeps counters.
func (b *Broker) CountedExchanges() (n int) {
	b.registry.Board.Exchanges(func(string, string, stats.Counts) { n++ })
	return n
}

// BeginStop takes the first step of Close: what waits in the background ends, and connections are still open.
func (b *Broker) BeginStop() { b.stop() }

// RemovesLate tells whether the removal of any queue that has ended is being retried.
func (b *Broker) RemovesLate() bool { return b.lateQueues.Load() > 0 }

// ForgetRemoval makes a queue's group as unaware of that as a new leader is.
func (b *Broker) ForgetRemoval(id uint64) {
	b.groups.at(b.editor.Catalog().QueueByID(id).Group).Stays(queue.ID(id))
}
