package broker

import (
	"iter"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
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

// counts gives the counts of a queue, on the goroutine of its group. An auto-delete queue is doomed whose consumers may all have died with their nodes:
// else it would be declared, and be gone when it is bound.
func (g *groups) counts(of *group.Group, s *queue.Set, id queue.ID) queue.Counts {
	c := of.Counts(id)
	c.Doomed = c.Doomed || s.EndsWith(id, g.seemsLost)
	return c
}

// seemsLost tells whether a session is of a node that cannot be reached, or may be of an earlier life of its node.
func (g *groups) seemsLost(key queue.SessionKey) bool {
	alive := g.alive.Load()
	if alive == nil || key.Node == g.node {
		return false
	}
	life := (*alive)[key.Node]
	noted, _ := g.losses.Load(key.Node)
	last, _ := noted.(loss)
	return !g.inTouch(key.Node) || key.Session < life || last.life == life && time.Since(last.at) < restartTime
}

// A node that is restarted at once can be reached before its new life is known. One that stays away for longer than restartTime is given up.
const restartTime = 3 * time.Second

// loss is when the way to a node was lost, and in which of its lives.
type loss struct {
	life uint64
	at   time.Time
}

func (g *groups) noteLoss(node uint64) {
	if alive := g.alive.Load(); alive != nil {
		g.losses.Store(node, loss{(*alive)[node], time.Now()})
	}
}
