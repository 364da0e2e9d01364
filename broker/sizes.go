package broker

import (
	"context"

	"github.com/warrenmq/warren/broker/topology"
)

// fitting returns the groups in which queues may be that are to lie on so many nodes. A node that is alone has only one size.
func (g *groups) fitting(copies int64) []uint64 {
	l := g.copies.Layout()
	if g.cluster == nil {
		return l.IDs
	}
	return l.OfSize(g.cluster.Size(copies), g.cluster.Size(0))
}

// usualSize is that of groups where the operator has not chosen another.
const usualSize = 3

// copiesOf is on how many nodes a new queue is to lie. As in RabbitMQ, a stream of which nothing is said lies on all that run, as far as groups can.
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
	return max((copies-1)|1, usualSize) // odd, and no more than there are
}

// most reports whether most of a group's members live and can be reached, as far as is known. A lease outlasts its node by seconds.
func (g *groups) most(id uint64) bool {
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

// prepare has groups made for queues that are to lie on so many nodes, and waits until there is one.
func (g *groups) prepare(ctx context.Context, copies int64) error {
	groups, err := g.cluster.Want(ctx, g.cluster.Size(copies))
	if err != nil {
		return err
	}
	g.copies.Learn(groups)
	return nil
}
