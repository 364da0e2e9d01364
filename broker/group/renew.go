package group

import (
	"context"

	"github.com/warrenmq/warren/store/oplog"
)

// Renew lets change rewrite the live data of the group's log, as described in oplog.Renewer, and waits until that is done or the context
// ends. A log that keeps nothing on disk is left as it is.
func (g *Group) Renew(ctx context.Context, change func(data []byte) (changed bool)) error {
	log, is := g.log.(oplog.Renewer)
	if !is {
		return nil
	}
	done := make(chan error, 1)
	if err := log.Renew(func(data []byte) bool { return ctx.Err() == nil && change(data) }, func(err error) { done <- err }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done(): // no further data is changed
		return ctx.Err()
	}
}
