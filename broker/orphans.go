package broker

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/link"
	"github.com/warrenmq/warren/broker/topology"
)

// orphanWait is how long after the deletion of a queue its group is looked at: by then a leader that failed meanwhile is missed.
const orphanWait = 3 * time.Second

// watchOrphans has sessions cancel the consumers of deleted queues if some group has no leader to do that. Otherwise they would wait in
// vain while a new queue of the same name fills.
func (b *Broker) watchOrphans() {
	deleted := make(chan struct{}, 1)
	b.editor.Listen(func(change topology.Change) {
		if slices.ContainsFunc(change.Queues, func(c topology.QueueChange) bool {
			return c.Before != nil && (c.After == nil || c.After.ID != c.Before.ID)
		}) {
			select {
			case deleted <- struct{}{}:
			default:
			}
		}
	})
	b.sessions.Go(func() {
		for {
			select {
			case <-deleted:
			case <-b.running.Done():
				return
			}
			b.await(time.After(orphanWait))
			if slices.ContainsFunc(b.groups.links.RouteStatuses(), func(r link.RouteStatus) bool { return !r.Ready && r.Sessions > 0 }) {
				b.registry.CancelOrphans()
			}
		}
	})
}
