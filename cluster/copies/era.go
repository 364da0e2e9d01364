package copies

// A group that has permanently lost most of its members starts a new era when an operator orders it. Data stored in an earlier era does not
// belong to the group any more, except for the copy from which the new era continues.

// endEras notifies the sessions of new eras, so that none talks to a leader of a past one. What such a leader has said about the release of
// a copy no longer holds.
func (c *Copies) endEras(l *Layout) {
	for _, id := range l.IDs {
		if era := l.Of(id).Era; era != 0 && c.eras[id] != era {
			c.eras[id] = era
			c.Groups.Renewed(id)
			delete(c.closed, id)
			c.mu.Lock()
			delete(c.asked, id)
			c.mu.Unlock()
		}
	}
}

// advance ends this node's part in a past era of a group. A group that is to have a copy here is reopened afterwards.
func (c *Copies) advance(id uint64, l *Layout) {
	era := l.Of(id).Era
	if era == 0 {
		return
	}
	switch {
	case c.serves(id):
		if c.Member.Era(id) >= era {
			return
		}
		if err := c.Groups.Close(id); err != nil {
			c.Logger.Debug().Err(err).Uint64("group", id).Msg("closing what is of an era that is over")
		}
	case c.Refuses(id) == nil:
		return
	}
	if advanced, err := c.enterEra(id); err == nil && advanced { // damage is met again, and recorded, when the copy is opened
		c.note(id, nil)
	}
}

// enterEra moves the stored copy of a closed group into the group's current era, and reports whether it had to.
func (c *Copies) enterEra(id uint64) (advanced bool, err error) {
	l := c.Layout()
	of := l.Of(id)
	if c.Member == nil || of.Era == 0 || c.inReserve(id, l) {
		return false, nil
	}
	return c.Member.Advance(id, of.Era, of.Kept == c.Node, l.initialMembers(id, c.Node))
}

// inReserve reports whether the copy here is to stay closed and unchanged, in case the one that began the era is lost. A restored etcd may
// name a node that has entered the era since, and whose vote is needed.
func (c *Copies) inReserve(id uint64, l *Layout) bool {
	of := l.Of(id)
	return c.Member != nil && of.Reserve == c.Node && c.Member.StoredEra(id) < of.Era
}
