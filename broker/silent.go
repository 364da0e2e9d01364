package broker

import (
	"iter"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
)

// The clients of a node that dies or stops reconnect elsewhere before the cluster has declared it dead, and conflict with their own queues
// and consumers. Many try only once. So they are not rejected immediately: they wait until the node's fate is known.

// A client waits at most silentTime, which is the default lease, and the wait polls at most every silentEvery.
const (
	silentTime  = 10 * time.Second
	silentEvery = 20 * time.Millisecond
)

// Silent implements session.Groups.
func (g *groups) Silent() bool {
	return slices.ContainsFunc(g.others(), func(node uint64) bool { return !g.inTouch(node) || time.Since(g.lastLoss(node).at) < restartTime })
}

// AwaitOwners implements session.Groups.
func (g *groups) AwaitOwners(queues iter.Seq[*topology.Queue], stop <-chan struct{}) {
	if g.alive.Load() == nil {
		return
	}
	d := ownerWait{groups: g, stop: stop, over: time.Now().Add(silentTime)}
	for q := range queues {
		if q == nil || d.stays(q) {
			return
		}
	}
	for q := range queues {
		for g.has(q) {
			if d.stays(q) || !d.sleep() {
				return
			}
		}
	}
}

// ownerWait is one wait for queues to end.
type ownerWait struct {
	*groups
	stop <-chan struct{}
	over time.Time
}

// stays reports whether a queue is not about to end, or the wait for it is over. It asks the queue's group: a reachable node may be
// stopping, or may have restarted without that being known yet.
func (d ownerWait) stays(q *topology.Queue) bool {
	owner := ownerOf(q.Group)
	var said chan bool
	for d.has(q) && time.Now().Before(d.over) {
		if owner != 0 && owner != d.node && !d.inTouch(owner) {
			return false
		}
		if said == nil {
			said = make(chan bool, 1)
			d.Counts(q.Group, queue.ID(q.ID), func(c queue.Counts, ok bool) { said <- ok && !c.Absent && !c.Doomed || !ok && owner == 0 })
		}
		select {
		case stays := <-said:
			return stays
		case <-d.stop:
			return true
		case <-time.After(d.pause()):
		}
	}
	return d.has(q)
}

// pause returns the time until the next poll: a quarter of the wait so far. The questions of thousands of clients would otherwise hold up
// the deletions that they wait for.
func (d ownerWait) pause() time.Duration {
	left := time.Until(d.over)
	return max(silentEvery, min((silentTime-left)/4, left))
}

// sleep waits until the next poll, and returns false if the wait is cancelled.
func (d ownerWait) sleep() bool {
	select {
	case <-time.After(d.pause()):
		return true
	case <-d.stop:
		return false
	}
}

func (g *groups) has(q *topology.Queue) bool { return g.env.Catalog().QueueByID(q.ID) != nil }

// counts returns the counts of a queue, on the goroutine of its group. A queue that is about to end is marked as doomed: otherwise it could
// be declared and then vanish before it is bound.
func (g *groups) counts(of *group.Group, s *queue.Set, id queue.ID) queue.Counts {
	c := of.Counts(id)
	c.Ended = c.Doomed
	c.Doomed = c.Ended || s.EndsWith(id, g.seemsLost) || ownerOf(of.ID) != 0 && g.losesOwner(id)
	return c
}

// losesOwner reports whether a transient queue is about to end with this cluster node, an earlier life of it, or its connection. That
// includes one that has left the metadata, and not yet its group.
func (g *groups) losesOwner(id queue.ID) bool {
	if _, former := g.former.Load(uint64(id)); former || g.cluster == nil {
		return former
	}
	q := g.env.Catalog().QueueByID(uint64(id))
	return g.closing.Load() || q == nil || q.Exclusive && session.Ends(g.start.inboxes, q.Owner.Session)
}

// seemsLost reports whether a session belongs to an unreachable node, or may belong to an earlier life of its node.
func (g *groups) seemsLost(key queue.SessionKey) bool {
	alive := g.alive.Load()
	if alive == nil || key.Node == g.node {
		return false
	}
	life := (*alive)[key.Node]
	last := g.lastLoss(key.Node)
	return !g.inTouch(key.Node) || key.Session < life || last.life == life && time.Since(last.at) < restartTime
}

// A node that restarts immediately is reachable before its new life is known. One that stays away for longer than restartTime is declared dead.
const restartTime = 3 * time.Second

// loss records when the connection to a node was lost, and in which of its lives.
type loss struct {
	life uint64
	at   time.Time
}

func (g *groups) lastLoss(node uint64) loss {
	noted, _ := g.losses.Load(node)
	last, _ := noted.(loss)
	return last
}

func (g *groups) noteLoss(node uint64) {
	if alive := g.alive.Load(); alive != nil {
		g.losses.Store(node, loss{(*alive)[node], time.Now()})
	}
}
