package topology

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// linePlaces is how many changes from the line may be in progress at a time: enough to fill the batches, and few enough to be committed one
// by one within editTime.
const linePlaces = 128

// line is an admission queue for changes. Thousands of simultaneous declarations take longer than editTime although nothing is wrong, so
// the timeout of each starts only when it is admitted, and other changes bypass the line. It is only for changes that are harmless if
// committed late.
type line struct {
	places chan struct{} // semaphore for the changes in progress

	mu     sync.Mutex      // guards what follows
	moving context.Context // cancelled, with the error as its cause, when the store is unavailable for a change from the line
	stop   context.CancelCauseFunc
}

// editInLine is edit after a wait in the line. It keeps waiting as long as the store accepts the changes ahead of it.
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
		stop(&protocol.Error{Code: refusal.Code, Text: strings.Replace(refusal.Text, undecidedText, "", 1)}) // those who wait have sent nothing
	}
	return err
}

// enter returns the context that is cancelled when the line stalls, and its cancel function.
func (l *line) enter() (moving context.Context, stop context.CancelCauseFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.moving == nil || l.moving.Err() != nil {
		l.moving, l.stop = context.WithCancelCause(context.Background())
	}
	return l.moving, l.stop
}
