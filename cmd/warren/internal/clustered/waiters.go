package clustered

import (
	"context"
	"sync"
	"time"
)

// waiters are callbacks that share one request to etcd, which begins after they were added.
type waiters struct {
	due chan struct{} // capacity 1: list is not empty

	mu   sync.Mutex // guards what follows
	list []func()
}

func newWaiters() *waiters { return &waiters{due: make(chan struct{}, 1)} }

// add has done called after the next request. It does not block.
func (w *waiters) add(done func()) {
	w.mu.Lock()
	w.list = append(w.list, done)
	w.mu.Unlock()
	select {
	case w.due <- struct{}{}:
	default: // already signalled
	}
}

// serve makes the request once for all that wait, until ctx ends or the request returns false. After a request it pauses until the
// clock shows a multiple of every, unless that is 0, so that the requests of all nodes come together.
func (w *waiters) serve(ctx context.Context, every time.Duration, request func(context.Context) bool) {
	for {
		select {
		case <-w.due:
		case <-ctx.Done():
			return
		}
		w.mu.Lock()
		list := w.list
		w.list = nil
		w.mu.Unlock()
		if !request(ctx) {
			return
		}
		for _, done := range list {
			done()
		}
		select {
		case <-time.After(min(every, time.Until(time.Now().Truncate(every).Add(every)))):
		case <-ctx.Done():
			return
		}
	}
}
