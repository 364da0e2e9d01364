package brokertest

import (
	"context"
	"sync"
	"time"
)

// Clock is a broker's time, moved by hand. Several brokers may have the same.
type Clock struct {
	mu      sync.Mutex // guards what follows
	now     time.Time
	brokers []*Broker
}

// NewClock makes a clock that shows a time and stands still.
func NewClock(now time.Time) *Clock { return &Clock{now: now} }

// Now is the time that the clock shows.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// Advance moves the clock on. Whatever clients have been answered so far has happened at the earlier time.
// What is due in a queue by the new time, such as a message's expiration, happens before anything that
// a client asks of that queue afterwards. What follows from it elsewhere, dead letters on their way and the end of an
// expired queue, is under way when Advance returns, and to be waited for.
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

// awaitApplied waits until no command is on its way to the broker's queues.
func (b *Broker) awaitApplied() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := b.broker.AwaitApplied(ctx); err != nil && !b.closed.Load() {
		b.t.Errorf("waiting for the broker before its clock is moved: %v", err)
	}
}
