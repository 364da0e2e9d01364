package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/format"
)

// LagPrecisionMs is the smallest jump of the system clock that is recorded.
const LagPrecisionMs = 1000

// NoteLag records how far log time is behind the system clock, if that has changed. It is for a broker without a cluster, where a group
// gets a new leader only by a restart.
func (g *Group) NoteLag(systemClock func() int64) {
	_ = g.log.Do(func() { // fails only if the log is closed
		lag := max(systemClock()-g.log.Now(), 0)
		if change := lag - g.set.Lag(); !g.current || g.set.Format() < format.V3 || max(change, -change) < LagPrecisionMs {
			return
		}
		var b queue.Batch
		b.Add(&queue.Lag{Ms: lag})
		g.proposeOwn(&b)
	})
}

// firstCommand returns what a new leader proposes first.
func (g *Group) firstCommand() queue.Command {
	if g.set.Lag() > 0 {
		return &queue.Restarted{}
	}
	return &queue.Began{}
}
