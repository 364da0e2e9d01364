package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/format"
)

// Raise has the machine go over to the format in force, if it is led here: all members do at the same entry.
func (g *Group) Raise() {
	_ = g.log.Do(func() { // a closed log goes over when it is opened
		if !g.leading {
			return
		}
		var b queue.Batch
		g.addRaise(&b)
		g.addMeter(&b)
		g.proposeOwn(&b)
		if g.sure.Load() && g.set.Configured() == 0 {
			g.becomeSure() // again: until now the machine could not note by which metadata it is configured
		}
	})
}

// addRaise adds what the machine lacks of the format in force to a batch.
func (g *Group) addRaise(b *queue.Batch) {
	if to := g.hooks.Upgrade.Format(); to > g.set.Format() {
		b.Add(&queue.Raise{Format: to})
	}
}

// addMeter has the machine count what users do, or no longer.
func (g *Group) addMeter(b *queue.Batch) {
	if g.hooks.Upgrade.Format() >= format.V3 && g.set.Meters() != g.hooks.Metered {
		b.Add(&queue.Meter{On: g.hooks.Metered})
	}
}

// noteFormat tells in which format the machine is, if that has changed.
func (g *Group) noteFormat() {
	if now := g.set.Format(); now != g.format {
		g.format = now
		g.hooks.Upgrade.Raised(now)
	}
}
