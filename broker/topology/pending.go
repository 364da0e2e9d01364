package topology

import (
	"context"
	"sync"
	"time"
)

// pendingDeletions are exclusive queues whose connection has gone and that are still there, because the metadata store took no changes at
// that moment. Nobody else may use them, or have their names: their removal is tried until it succeeds. There are as many at most
// as there are queues.
type pendingDeletions struct {
	pause time.Duration // before the next try

	mu     sync.Mutex        // guards what follows
	queues map[uint64]string // the vhosts of queues, by id
	added  chan struct{}     // one place: there is something to delete
}

// deletionPause is how long the store is left alone that has taken no changes.
const deletionPause = time.Second

func newPendingDeletions() pendingDeletions {
	return pendingDeletions{pause: deletionPause, queues: map[uint64]string{}, added: make(chan struct{}, 1)}
}

// DeleteLater notes exclusive queues of a vhost that could not be deleted, for DeletePending.
func (e *Editor) DeleteLater(vhost string, ids []uint64) {
	d := &e.pending
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range ids {
		d.queues[id] = vhost
	}
	select {
	case d.added <- struct{}{}:
	default:
	}
}

// DeletePending deletes what was noted, as soon as that can be done, until ctx ends.
func (e *Editor) DeletePending(ctx context.Context) {
	d := &e.pending
	for {
		select {
		case <-d.added:
		case <-ctx.Done():
			return
		}
		for !e.deleteAllPending(ctx) {
			select {
			case <-time.After(d.pause):
			case <-ctx.Done():
				return
			}
		}
	}
}

// deleteAllPending tries once, and tells whether nothing is left.
func (e *Editor) deleteAllPending(ctx context.Context) bool {
	d := &e.pending
	of := map[string][]uint64{}
	d.mu.Lock()
	for id, vhost := range d.queues {
		of[vhost] = append(of[vhost], id)
	}
	d.mu.Unlock()
	for vhost, ids := range of {
		if e.DeleteQueues(ctx, vhost, ids, nil) != nil {
			return false
		}
		d.mu.Lock()
		for _, id := range ids {
			delete(d.queues, id)
		}
		d.mu.Unlock()
	}
	return true
}
