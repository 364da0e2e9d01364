// Package jobs carries out requests to move messages.
//
// A job is part of its queue's state, so its progress and the moved messages survive whatever happens to this node.
//
//  1. Wake reports that a queue whose group is led here has a job that can proceed.
//  2. A worker examines some messages from the job's position on, and finds the target of each one that matches.
//  3. It proposes one queue.Move for all of them. The machine puts them into the queue's outbox, and the forwarder delivers them to their new queues.
//  4. It continues until the job is done or enough messages are in flight; in that case it is woken again later.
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

// Workers run the jobs of this node's queues, with one worker for each queue that has any.
type Workers struct {
	env     *Env
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex   // guards what follows
	busy map[key]bool // whether the worker was woken since it last checked
	over bool
}

// key identifies a queue in one opened instance of a group.
type key struct {
	group *group.Group
	queue queue.ID
}

// pause is how long a worker waits after an error.
const pause = time.Second

// New makes Workers with no worker running yet.
func New(env *Env) *Workers {
	w := &Workers{env: env, busy: map[key]bool{}}
	w.ctx, w.stop = context.WithCancel(context.Background())
	return w
}

// Wake reports that a queue has a job that can proceed. It does not block.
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

// Close stops all workers. Their jobs resume when the queues have a leader again.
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

// rest reports whether a worker can exit, because it was not woken in the meantime.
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
