package topology

import (
	"context"
	"errors"
	"sync"

	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// linePlaces is how many changes from the line are at work at once: enough to fill the batches, and few enough to be made one by one in editTime.
const linePlaces = 128

// line is where a crowd waits: thousands of clients that declare at once take longer than editTime, though nothing is wrong. Their time begins when
// they get a place, and other changes pass them. It is only for changes that do no harm if they are made late.
type line struct {
	places chan struct{} // holds a token for each change that is at work

	mu     sync.Mutex      // guards what follows
	moving context.Context // ends, with the refusal as its cause, when the store has not taken a change from the line
	stop   context.CancelCauseFunc
}

// editInLine is edit, for as long as the changes ahead of it are made.
func (e *Editor) editInLine(ctx context.Context, durable func(error), plan func(*Catalog) (meta.Txn, error)) error {
	moving, stop := e.line.enter()
	select {
	case e.line.places <- struct{}{}:
	case <-moving.Done():
		return context.Cause(moving)
	case <-ctx.Done():
		return unavailable(ctx.Err())
	}
	defer func() { <-e.line.places }()
	err := e.edit(ctx, durable, plan)
	if refusal, is := errors.AsType[*protocol.Error](err); is && Unavailable(refusal) && ctx.Err() == nil {
		stop(err)
	}
	return err
}

// enter returns what tells that the line has stopped, and the function that says so.
func (l *line) enter() (moving context.Context, stop context.CancelCauseFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.moving == nil || l.moving.Err() != nil {
		l.moving, l.stop = context.WithCancelCause(context.Background())
	}
	return l.moving, l.stop
}
