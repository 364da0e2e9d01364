// Package jobs owns the work of moving messages that somebody has asked for.
//
// A job is part of its queue's state: how far it has come, and what it has moved, survives whatever happens to this node.
//
//  1. Wake tells that a queue whose group is led here has a job that can go on.
//  2. A worker looks at some messages from where the job is, and finds where each that matches is to go.
//  3. It proposes one queue.Move for all of them. The machine takes them into the queue's outbox, and the forwarder brings them to their new
//     queues.
//  4. It goes on until the job is done, or enough is under way: then it is woken again.
package jobs

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
)

// Env is what workers need of the broker.
type Env struct {
	Catalog func() *topology.Catalog
	Clock   func() int64  // milliseconds since the epoch
	Keys    *sealing.Keys // of encrypted vhosts; nil: there are none
	Rates   *limits.Rates // for the quotas
	// MayRoute reports whether the Catalog is the newest. Nil: it always is.
	MayRoute func() bool
	Logger   zerolog.Logger
}

// Workers are those who work on the jobs of this node's queues, one for each queue that has any.
type Workers struct {
	env     *Env
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex   // guards what follows
	busy map[key]bool // whether the worker was woken since it last looked
	over bool
}

// key names a queue on a group that was opened once.
type key struct {
	group *group.Group
	queue queue.ID
}

// pause is how long a worker waits after something went wrong.
const pause = time.Second

// New makes workers, of whom none works yet.
func New(env *Env) *Workers {
	w := &Workers{env: env, busy: map[key]bool{}}
	w.ctx, w.stop = context.WithCancel(context.Background())
	return w
}

// Wake tells that a queue has a job that can go on. It does not wait.
func (w *Workers) Wake(g *group.Group, id queue.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := key{g, id}
	if _, works := w.busy[at]; works {
		w.busy[at] = true
	} else if !w.over {
		w.busy[at] = false
		w.running.Go(func() { w.work(at) })
	}
}

// Close ends all workers. Their jobs go on when the queues are led again.
func (w *Workers) Close() {
	w.mu.Lock()
	w.over = true
	w.mu.Unlock()
	w.stop()
	w.running.Wait()
}

func (w *Workers) work(at key) {
	for {
		for more := true; more; {
			var err error
			if more, err = w.step(at); err != nil {
				w.env.Logger.Info().Err(err).Uint64("queue", uint64(at.queue)).Msg("a job waits")
				select {
				case <-time.After(pause):
				case <-w.ctx.Done():
				}
			}
			more = more && w.ctx.Err() == nil
		}
		if w.rest(at) {
			return
		}
	}
}

// rest reports whether a worker has nothing more to do: it was not woken meanwhile.
func (w *Workers) rest(at key) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.busy[at] && !w.over {
		w.busy[at] = false
		return false
	}
	delete(w.busy, at)
	return true
}
