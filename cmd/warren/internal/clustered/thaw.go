package clustered

import (
	"context"
	"sync"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
)

// While most members of a group are frozen, an operator may give them up, and have the group begin a new era without them. When they thaw
// they are a majority of the old era, and whatever they confirm is lost. So a node takes no message after a long pause until it has asked
// etcd for the eras.

const (
	// rejoinTime bounds that wait, because messages flow while etcd is away.
	rejoinTime = 5 * time.Second
	// enterTime bounds the wait for eras that the node knows of, so that a group that cannot be opened does not stop all others for ever.
	// The controller may first spend 5 s on a write to etcd.
	enterTime = 30 * time.Second
)

// rejoin implements rights.Env.Rejoin.
func (c *current) rejoin(done func()) {
	n := c.node
	c.runs.Go(func() {
		defer done()
		asking, cancel := context.WithTimeout(c.running, rejoinTime)
		defer cancel()
		told := catchUpWith(asking, n.nodesPart)
		entering, cancel := context.WithTimeout(c.running, enterTime)
		defer cancel()
		switch entered := n.arranged.awaitEras(entering, n.registry.View()); {
		case c.running.Err() != nil:
		case !entered:
			n.Logger.Error().Msg("this node was frozen, and has not reopened the groups that were recovered: it takes messages again, and may lose theirs")
		case !told:
			n.Logger.Warn().Msg("this node was frozen, and etcd does not tell whether its groups were recovered without it: it takes messages again")
		}
	})
}

// arranged is the last view by which the broker has opened and closed its groups.
type arranged struct {
	mu     sync.Mutex
	groups map[uint64]membership.Group
	next   chan struct{} // closed by the next view; nil: nobody waits
}

func (a *arranged) set(v *membership.View) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.groups = v.Groups
	if a.next != nil {
		close(a.next)
		a.next = nil
	}
}

// awaitEras waits for a view in which no group is in an earlier era than in v. It returns false if ctx ends first.
func (a *arranged) awaitEras(ctx context.Context, v *membership.View) bool {
	for next := a.lags(v); next != nil; next = a.lags(v) {
		select {
		case <-next:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// lags returns a channel that the next view closes, or nil if no group is in an earlier era than in v.
func (a *arranged) lags(v *membership.View) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, g := range v.Groups {
		if a.groups[id].Era < g.Era {
			if a.next == nil {
				a.next = make(chan struct{})
			}
			return a.next
		}
	}
	return nil
}
