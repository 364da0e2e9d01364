package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/format"
)

// Raise upgrades the machine to the format in force, if this member leads. All members upgrade at the same entry.
func (g *Group) Raise() {
	_ = g.log.Do(func() { // a closed log is upgraded when it is opened
		if !g.leading {
			return
		}
		var b queue.Batch
		g.addRaise(&b)
		g.addMeter(&b)
		g.proposeOwn(&b)
		if g.metadataCurrent.Load() && g.set.Configured() == 0 {
			g.markMetadataCurrent() // again: the older format could not record the revision it is configured by
		}
	})
}

// addRaise adds a Raise to a batch if the machine is below the format in force.
func (g *Group) addRaise(b *queue.Batch) {
	if to := g.hooks.Upgrade.Format(); to > g.set.Format() {
		b.Add(&queue.Raise{Format: to})
	}
}

// addMeter adds a Meter to a batch if the counting of usage must be switched on or off.
func (g *Group) addMeter(b *queue.Batch) {
	if g.hooks.Upgrade.Format() >= format.V3 && g.set.Meters() != g.hooks.Metered {
		b.Add(&queue.Meter{On: g.hooks.Metered})
	}
}

// noteFormat reports the machine's format, if it has changed.
func (g *Group) noteFormat() {
	if now := g.set.Format(); now != g.format {
		g.format = now
		g.hooks.Upgrade.Raised(now)
	}
}
