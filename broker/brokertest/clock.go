package brokertest

import (
	"context"
	"sync"
	"time"
)

// Clock is a manual clock for a broker. Several brokers may share one.
type Clock struct {
	mu      sync.Mutex // guards what follows
	now     time.Time
	brokers []*Broker
}

// NewClock returns a clock that is stopped at now. Expiry needs a time from 1970 on.
func NewClock(now time.Time) *Clock { return &Clock{now: now} }

// Now returns the clock's current time.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// Advance moves the clock forward by d. Every operation that the broker has already answered takes effect at the earlier time. Whatever is
// due in a queue by the new time, such as a message's expiration, happens before any later client request to that queue. Effects elsewhere,
// such as forwarding dead letters and deleting an expired queue, may still be in progress when Advance returns, so the test must wait for
// them.
func (c *Clock) Advance(d time.Duration) {
	c.mu.Lock()
	brokers := c.brokers
	c.mu.Unlock()
	for _, b := range brokers {
		b.awaitApplied()
	}
	c.mu.Lock()
	c.now = c.now.Add(d)
	c.mu.Unlock()
	for _, b := range brokers {
		if !b.closed.Load() {
			b.broker.Tick()
		}
	}
}

func (c *Clock) follow(b *Broker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.brokers = append(c.brokers, b)
}

func (c *Clock) milliseconds() int64 { return c.Now().UnixMilli() }

// awaitApplied waits until no command is in flight to the broker's queues.
func (b *Broker) awaitApplied() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := b.broker.AwaitApplied(ctx); err != nil && !b.closed.Load() {
		b.t.Errorf("waiting for the broker before its clock is moved: %v", err)
	}
}
