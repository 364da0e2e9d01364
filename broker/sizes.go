package broker

import (
	"context"

	"github.com/warrenmq/warren/broker/topology"
)

// fitting returns the groups that suit queues with this many replicas. A standalone node has only one group size.
func (g *groups) fitting(copies int64) []uint64 {
	l := g.copies.Layout()
	if g.cluster == nil {
		return l.IDs
	}
	return l.OfSize(g.cluster.Size(copies), g.cluster.Size(0))
}

// usualSize is the group size unless the operator has chosen another.
const usualSize = 3

// copiesOf returns the number of replicas for a new queue. As in RabbitMQ, a stream that specifies none is replicated on all running nodes,
// as far as group sizes allow.
func (g *groups) copiesOf(c *topology.Catalog, q *topology.Queue) int64 {
	copies := q.Copies(c)
	if copies != 0 || q.Type != "stream" || g.cluster == nil || g.cluster.Nodes.Nodes == nil || g.cluster.Size(0) != usualSize {
		return copies
	}
	for _, n := range g.cluster.Nodes.Nodes() {
		if n.Holds && n.Alive && !n.Drained {
			copies++
		}
	}
	return max((copies-1)|1, usualSize) // odd, and no more than there are nodes
}

// hasQuorum reports whether a majority of a group's members are alive and reachable, as far as is known. A lease outlasts its node by seconds.
func (g *groups) hasQuorum(id uint64) bool {
	members, lives := g.copies.Layout().Of(id).Members, 0
	if g.alive.Load() == nil {
		return true
	}
	for _, node := range members {
		if node == g.node || g.inTouch(node) {
			lives++
		}
	}
	return 2*lives > len(members)
}

// prepare requests groups for queues with this many replicas, and waits until one exists.
func (g *groups) prepare(ctx context.Context, copies int64) error {
	groups, err := g.cluster.Want(ctx, g.cluster.Size(copies))
	if err != nil {
		return err
	}
	g.copies.Learn(groups)
	return nil
}
