package copies

import (
	"maps"
	"slices"
)

// A node that cannot be rid of damage begins anew, under another number: the damage stands in the way of everything that lies beside it on
// the disk, or hides what the node has promised. First it gives up all groups, so that nobody counts on what they have here.
//
// A group that it has given up has one copy less until the node is back, and may not survive another fault. So the node keeps all its whole copies
// until every group would go on without it, and then gives them up together.

// round is the questions to all groups of a node, one after another, whether they would go on without it.
type round struct {
	left    []uint64 // the groups that have not said yes
	refused bool     // one has said no: what those before it have said may not hold any more
}

// agreed reports whether all groups have just said that they would go on without this node. While one says no, only that one is asked: each yes
// keeps the other members from leaving for some seconds, and two damaged nodes must not wait for each other.
func (c *Copies) agreed() bool {
	served := c.Groups.Served()
	for _, damage := range served {
		if damage != nil { // that copy goes first
			c.round.refused = true
			return false
		}
	}
	for {
		if c.round.refused && len(c.round.left) == 0 {
			*c.round = round{left: slices.Sorted(maps.Keys(served))}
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

// Stuck tells of damage that the node cannot be rid of without beginning anew, nil if there is none.
func (c *Copies) Stuck() error {
	if why := c.stuck.Load(); why != nil {
		return *why
	}
	return nil
}

// mayGiveUp reports whether the time has come to give up all groups, and works towards it.
func (c *Copies) mayGiveUp(l *Layout) bool {
	if why := c.stays; c.stuck.Load() == nil {
		c.stuck.Store(&why)
	}
	if c.needed(l) {
		return false
	}
	if c.round == nil {
		c.round = &round{refused: true}
		c.Logger.Error().Err(c.stays).Msg("the node cannot be rid of this: as soon as all its groups would go on without it, it gives them up and begins anew")
		c.readAll() // a damaged copy must not count as one while the node waits, or while another node gives up a whole one
	}
	c.Member.Spare() // again if it was revived: who leads must have led for a while before it lets a copy go
	return c.reading.Load() == 0 && c.agreed()
}

// giveUp begins to give up all groups if the node must, and tells once all are.
func (c *Copies) giveUp(l *Layout) {
	if c.stays == nil {
		c.stays = c.Member.Stuck()
	}
	if c.stays == nil {
		return
	}
	if c.givesUp == nil {
		if !c.mayGiveUp(l) {
			return
		}
		c.givesUp = c.stays
		c.Member.Look()
	}
	for _, id := range l.IDs {
		if l.Holds(id, c.Node) && !c.given[id] {
			return
		}
	}
	if !c.left {
		c.left = true
		c.Member.Anew(c.givesUp)
	}
}

// needed reports whether the groups that are here have too few other members to do without this node. Those that are whole and
// that nobody else has go to other nodes first, if that is all that is in the way.
func (c *Copies) needed(l *Layout) (needed bool) {
	damage, moving := c.Damage(), false
	for _, id := range l.IDs {
		members := len(l.Of(id).Members)
		if !l.Holds(id, c.Node) || members >= 3 {
			continue
		}
		if members > 1 || damage[id] != nil {
			if !c.said {
				c.said = true
				c.Logger.Error().Err(c.stays).Uint64("group", id).
					Msg("this node cannot be rid of its damage as long as the group has too few other members: add nodes, or delete the queues in it")
			}
			return true
		}
		moving = true
	}
	for id := range c.Groups.Served() { // what is on its way has not left yet
		moving = moving || !l.Holds(id, c.Node)
	}
	if moving {
		c.Member.Spare()
	}
	return moving
}
