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
	// enterTime is the interval of errors in the log while the node has not entered eras that it knows of. That wait has no bound.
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
		if n.enterEras(c.running, n.registry.View); !told && c.running.Err() == nil {
			n.Logger.Warn().Msg("this node was frozen, and etcd does not tell whether its groups were recovered without it: it takes messages again")
		}
	})
}

// enterEras waits until the broker has left the eras that are over, or ctx ends.
func (n *Node) enterEras(ctx context.Context, view func() *membership.View) {
	for {
		entering, cancel := context.WithTimeout(ctx, enterTime)
		entered := n.arranged.awaitEras(entering, view())
		if cancel(); entered || ctx.Err() != nil {
			return
		}
		n.Logger.Error().Msg("this node was frozen, and takes no messages until it has closed the groups that were recovered without it: check its disk, or restart it")
	}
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
