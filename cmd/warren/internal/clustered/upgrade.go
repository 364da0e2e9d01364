package clustered

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
)

// Directory is the format, life and mark of the node's own data directory: see store.Store.
type Directory interface {
	Format() format.Version
	Raise(to format.Version) error
	KeepLife() error
	Mark() uint64
	RaiseMark() (raised bool, err error)
}

// upgrade is the cluster's format.Upgrade.
//
//  1. A node reports the newest format that it knows when it joins (membership.Node.Knows).
//  2. Finalise puts the newest format in force once all nodes know it (membership.Registry.Finalise).
//  3. Each node that sees it raises its directory's format, rejects nodes that do not know the format, and raises the groups that it leads.
//     A node that is cut off from etcd learns it from a group's log.
type upgrade struct {
	node *Node
	mu   sync.Mutex // one switch at a time
}

// Format implements format.Upgrade.
func (u *upgrade) Format() format.Version { return u.node.Directory.Format() }

// Raised implements format.Upgrade.
func (u *upgrade) Raised(to format.Version) {
	if to > u.Format() {
		u.node.runs.Go(func() { u.switchTo(to) })
	}
}

// Held implements format.Upgrade.
func (u *upgrade) Held() (why []string) {
	for _, name := range u.node.registry.View().Behind(format.Newest) {
		why = append(why, fmt.Sprintf("node %s does not know it: that takes %s", name, format.Needs(format.Newest)))
	}
	return why
}

// Finalise implements format.Upgrade.
func (u *upgrade) Finalise(ctx context.Context) error {
	if err := u.node.registry.Finalise(ctx, format.Newest); err != nil {
		return err
	}
	u.switchTo(format.Newest)
	return nil
}

// finalisePause is the pause before a failed finalisation is retried.
const finalisePause = 5 * time.Second

// finaliseWhenKnown finalises the upgrade as soon as all nodes know the newest format. It retries until that succeeds or ctx ends.
func (u *upgrade) finaliseWhenKnown(ctx context.Context) {
	known := func(v *membership.View) bool { return len(v.Behind(format.Newest)) == 0 }
	for {
		if _, err := u.node.registry.Await(ctx, known); err != nil {
			return
		}
		once, cancel := context.WithTimeout(ctx, finaliseTime)
		err := u.Finalise(once)
		cancel()
		if err == nil || ctx.Err() != nil {
			return
		}
		u.node.Logger.Warn().Err(err).Msg("the upgrade is not finalised yet")
		select {
		case <-time.After(finalisePause):
		case <-ctx.Done():
			return
		}
	}
}

// switchTo switches the node to a format that is in force.
func (u *upgrade) switchTo(to format.Version) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if to <= u.Format() {
		return
	}
	if err := u.node.Directory.Raise(to); err != nil {
		u.node.Logger.Error().Err(err).Msg("the data directory cannot go over to the format in force")
		return
	}
	u.node.network.Require(to)
	u.node.Logger.Info().Uint32("format", uint32(to)).Msg("this format is in force: versions that do not know it refuse the data directory")
	if b := u.node.broker.Load(); b != nil {
		b.Raise()
	}
}
