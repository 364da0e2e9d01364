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

// watchClock has the groups record their lag, once the system clock has jumped ahead or the machine was suspended.
func (b *Broker) watchClock() {
	c := &b.config
	if c.SystemClock == nil || c.Cluster != nil {
		return
	}
	jumped := false
	for next := time.Tick(time.Second); b.await(next); {
		if jumped = jumped || c.SystemClock()-c.Clock() >= group.LagPrecisionMs; jumped {
			for _, g := range b.groups.listLed() {
				g.NoteLag(c.SystemClock)
			}
		}
	}
}
