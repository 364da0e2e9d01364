package topology

import (
	"context"
	"sync"
	"time"
)

// pendingDeletions are exclusive queues that outlived their connection because the metadata store was unavailable. No other client can use
// them or their names, so their deletion is retried until it succeeds. The set is bounded by the number of queues.
type pendingDeletions struct {
	pause time.Duration // between attempts

	mu     sync.Mutex        // guards what follows
	queues map[uint64]string // the vhosts of queues, by id
	added  chan struct{}     // capacity 1: signals that there is something to delete
}

// deletionPause is the delay before a retry after the store was unavailable.
const deletionPause = time.Second

func newPendingDeletions() pendingDeletions {
	return pendingDeletions{pause: deletionPause, queues: map[uint64]string{}, added: make(chan struct{}, 1)}
}

// DeleteLater records exclusive queues of a vhost that could not be deleted, for DeletePending.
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

// DeletePending deletes the queues passed to DeleteLater as soon as possible. It runs until ctx ends.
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

// deleteAllPending makes one attempt and reports whether it deleted everything.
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
