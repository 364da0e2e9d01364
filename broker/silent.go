package broker

import (
	"iter"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// The clients of a node that dies connect elsewhere before the cluster has given it up, and find their own queues and consumers in their way.
// Many try only once. So they are not refused at once: they wait until it is known what has become of the node.

// Somebody waits for silentTime at most, which is the default lease, and looks every silentEvery.
const (
	silentTime  = 10 * time.Second
	silentEvery = 20 * time.Millisecond
)

// Silent implements session.Groups.
func (g *groups) Silent() bool {
	return slices.ContainsFunc(g.others(), func(node uint64) bool { return !g.inTouch(node) })
}

// AwaitOwners implements session.Groups.
func (g *groups) AwaitOwners(queues iter.Seq[*topology.Queue], stop <-chan struct{}) {
	lives := g.alive.Load()
	if lives == nil {
		return
	}
	for over := time.Now().Add(silentTime); g.inDoubt(queues, *lives) && time.Now().Before(over); {
		select {
		case <-time.After(silentEvery):
		case <-stop:
			return
		}
	}
}

// inDoubt tells whether some of the queues are still there, and each of these may have ended with its node. A node that is back in a later life
// than it had in lives is about to remove its queues itself.
func (g *groups) inDoubt(queues iter.Seq[*topology.Queue], lives map[uint64]uint64) (some bool) {
	for q := range queues {
		if q == nil {
			return false
		}
		if g.env.Catalog().QueueByID(q.ID) == nil {
			continue
		}
		owner := ownerOf(q.Group)
		life := lives[owner]
		if q.Exclusive {
			life = q.Owner.Session
		}
		if owner == 0 || owner == g.node || g.inTouch(owner) && (*g.alive.Load())[owner] <= life {
			return false
		}
		some = true
	}
	return some
}
