package broker

import (
	"time"

	"github.com/warrenmq/warren/broker/group"
)

// defaultClocks sets the clock that timers follow, and the one that dates dead letters and events. A program's own Clock is both.
func (c *Config) defaultClocks() {
	if c.Clock != nil {
		return
	}
	c.Clock = steadyClock()
	if c.SystemClock == nil {
		c.SystemClock = func() int64 { return time.Now().UnixMilli() }
	}
}

// steadyClock returns a clock that starts at the system time and follows the monotonic clock.
func steadyClock() func() int64 {
	start := time.Now()
	base := start.UnixMilli()
	return func() int64 { return base + time.Since(start).Milliseconds() }
}

// systemTime returns the time that is told to clients.
func (c *Config) systemTime() int64 {
	if c.SystemClock == nil {
		return c.Clock()
	}
	return c.SystemClock()
}

// compareClocksEvery is how often a node of a cluster asks for the time of the others.
const compareClocksEvery = 5 * time.Second

// trueTime returns the system time. In a cluster it is that of most nodes, so that one wrong clock has no effect.
func (b *Broker) trueTime() int64 {
	if b.config.Cluster == nil {
		return b.config.systemTime()
	}
	return b.config.Clock() + b.clockOffset.Load()
}

// watchClock has the groups record their lag, which arises when the system clock jumps ahead or the machine is suspended.
func (b *Broker) watchClock() {
	c := &b.config
	if c.SystemClock == nil {
		return
	}
	jumped := false
	every, mayLag := time.Second, func() bool {
		jumped = jumped || c.SystemClock()-c.Clock() >= group.LagPrecisionMs
		return jumped
	}
	if c.Cluster != nil {
		every, mayLag = compareClocksEvery, b.compareClocks
	}
	for next := time.Tick(every); b.await(next); {
		if mayLag() {
			for _, g := range b.groups.listLed() {
				g.NoteLag()
			}
		}
	}
}

// compareClocks updates trueTime, and reports whether it could.
func (b *Broker) compareClocks() bool {
	if b.config.old() || b.groups.alive.Load() == nil {
		return false
	}
	offset, ok := b.peers.ClockOffset(b.running, b.config.Clock)
	if ok {
		b.clockOffset.Store(offset)
	}
	return ok
}
