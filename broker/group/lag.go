package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/format"
)

// LagPrecisionMs is the smallest jump of the system clock that is recorded.
const LagPrecisionMs = 1000

// NoteLag records how far log time is behind the system clock, if that has changed.
func (g *Group) NoteLag() {
	_ = g.log.Do(func() { // fails only if the log is closed
		lag := g.lag()
		if change := lag - g.set.Lag(); !g.current || g.set.Format() < format.V3 || max(change, -change) < LagPrecisionMs {
			return
		}
		var b queue.Batch
		b.Add(&queue.Lag{Ms: lag})
		g.proposeOwn(&b)
	})
}

// lag returns how far log time is behind the system clock.
func (g *Group) lag() int64 {
	if g.hooks.TrueTime == nil {
		return 0
	}
	return max(g.hooks.TrueTime()-g.log.Now(), 0)
}

// firstCommand returns what a new leader proposes first. One that has its time from the last leader still lags; one that has it from its
// own clock, after a restart, does not. One that lags much more has a wrong clock and cannot tell: late timers are better than early ones.
func (g *Group) firstCommand() queue.Command {
	if lag, recorded := g.lag(), g.set.Lag(); recorded > 0 && (lag < recorded/2 || lag > recorded+recorded/2) {
		return &queue.Restarted{}
	}
	return &queue.Began{}
}
