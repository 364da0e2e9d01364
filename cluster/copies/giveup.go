package copies

import (
	"maps"
	"slices"
)

// A node that cannot get rid of damage starts again, empty and under a new id. Such damage blocks the compaction of the data around it, or
// hides the node's terms and votes. The node first gives up all its groups, so that no group relies on its copies.
//
// A group that it has given up has one copy fewer until the node is back, and may not survive another fault. So the node keeps all its
// intact copies until every group would stay available without it, and then gives them up together.

// round is one poll of all groups of a node, one after another, on whether they would stay available without it.
type round struct {
	left    []uint64 // the groups that have not said yes
	refused bool     // one has said no, so earlier answers may be stale
}

// agreed reports whether all groups have just confirmed that they would stay available without this node. While one says no, only that one
// is asked: each yes keeps the other members from leaving for some seconds, and two damaged nodes must not wait for each other.
func (c *Copies) agreed(l *Layout) bool {
	for id := range c.Damage() {
		if l.Holds(id, c.Node) && !c.spoilt[id] { // a damaged copy is given up first, open or not
			c.round.refused = true
			return false
		}
	}
	for {
		if c.round.refused && len(c.round.left) == 0 {
			*c.round = round{left: slices.Sorted(maps.Keys(c.Groups.Served()))}
		}
		if len(c.round.left) == 0 {
			return true
		}
		if id := c.round.left[0]; c.serves(id) {
			if said := c.released(id, false); said != yes {
				c.round.refused = c.round.refused || said == no
				return false
			}
		}
		c.round.left = c.round.left[1:]
	}
}

// Stuck returns damage that the node can get rid of only by starting again, empty; nil if there is none.
func (c *Copies) Stuck() error {
	if why := c.stuck.Load(); why != nil {
		return *why
	}
	return nil
}

// mayGiveUp reports whether all groups can be given up at this point, and takes the steps that lead there.
func (c *Copies) mayGiveUp(l *Layout) bool {
	if why := c.permanent; c.stuck.Load() == nil {
		c.stuck.Store(&why)
	}
	if c.needed(l) {
		return false
	}
	if c.round == nil {
		c.round = &round{refused: true}
		c.Logger.Error().Err(c.permanent).Msg("the damage cannot be removed from the disk: once all groups can do without this node, it drops its copies and rejoins empty")
		c.readAll() // a damaged copy must not count as good while this node waits, or another gives up an intact one
	}
	c.Member.Spare() // repeated in case the node was revived; a leader releases a copy only after leading for a while
	return c.reading.Load() == 0 && c.agreed(l)
}

// giveUp begins to give up all groups if the node must, and calls Member.Anew once all are given up.
func (c *Copies) giveUp(l *Layout) {
	if c.permanent == nil {
		c.permanent = c.Member.Stuck()
	}
	if c.permanent == nil {
		return
	}
	if c.givesUp == nil {
		if !c.mayGiveUp(l) {
			return
		}
		c.givesUp = c.permanent
		c.Member.Look()
	}
	for _, id := range l.IDs {
		if l.Holds(id, c.Node) && !c.given[id] {
			return
		}
	}
	if len(c.closed)+len(c.Groups.Served()) > 0 { // groups that have begun to move away meanwhile
		return
	}
	if !c.left {
		c.left = true
		c.Member.Anew(c.givesUp)
	}
}

// needed reports whether the groups here have too few other members to do without this node. If the only obstacle is intact groups with no
// other member, these are first moved to other nodes.
func (c *Copies) needed(l *Layout) (needed bool) {
	damage, moving := c.Damage(), false
	for _, id := range l.IDs {
		if l.Holds(id, c.Node) && c.inReserve(id, l) { // it cannot be given up together with the others
			return true
		}
		if !l.Holds(id, c.Node) { // a group that moves away may not have left yet; its only copy counts even if it cannot be opened
			only := l.Of(id).From == c.Node
			if only && !c.serves(id) && c.Member.Has(id) {
				c.sayObstacle(id, "it holds the only copy of the group, and cannot open it: export what can be read, then see warren ctl give_up_group")
			}
			moving = moving || only || c.serves(id)
			continue
		}
		members := len(l.Of(id).Members)
		if members >= 3 {
			continue
		}
		if members > 1 || damage[id] != nil {
			c.sayObstacle(id, "the group has too few other members: add nodes, or delete the queues in it")
			return true
		}
		moving = true
	}
	if moving {
		c.Member.Spare()
	}
	return moving
}

// sayObstacle logs, once for each group, why it keeps the node from starting again.
func (c *Copies) sayObstacle(id uint64, why string) {
	if !c.said[id] {
		c.said[id] = true
		c.Logger.Error().Err(c.permanent).Uint64("group", id).Msg("this node cannot be rid of its damage as long as " + why)
	}
}
