package broker

import (
	"math"

	"github.com/warrenmq/warren/broker/limits"
)

// roomForLetters returns how many bytes dead letters, moved messages and those that exchanges release may still take on the disk.
//
// They go on during a disk alarm, because only in their targets can they be consumed. They leave the log its reserve, but no more than half
// of the alarm's limit: so whenever they wait, the alarm is raised, and the space that they have left behind is being freed.
func (b *Broker) roomForLetters() uint64 {
	c := &b.config
	limit := c.DiskFreeLimit
	if bounds := b.bounds.Load(); bounds != nil {
		limit = bounds[1]
	}
	if limit == 0 || c.DiskReserve == 0 {
		return math.MaxUint64
	}
	free, _, err := limits.DiskSpace(c.DataDir)
	if err != nil { // the monitor logs it
		return math.MaxUint64
	}
	return free - min(free, c.DiskReserve, max(limit, c.DiskReserve)/2)
}
