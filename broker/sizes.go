package broker

import (
	"context"
	"slices"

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
// During a move the new members may have no vote yet, so the nodes that are to leave are missed too.
func (g *groups) hasQuorum(id uint64) bool {
	if g.alive.Load() == nil {
		return true
	}
	of := g.copies.Layout().Of(id)
	there := func(node uint64) bool { return node == g.node || g.inTouch(node) }
	missed := slices.DeleteFunc(slices.Concat(of.Members, of.Former), there)
	return 2*len(missed) < len(of.Members) && (of.From == 0 || there(of.From))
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
