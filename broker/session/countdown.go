package session

import (
	"sync"
	"time"
)

// countdownStep is how long a jump of the system clock may go unnoticed.
const countdownStep = 10 * time.Second

// countdown waits for a time of the system clock. A plain timer would miss that the clock is set, or that the machine was suspended.
type countdown struct {
	mu    sync.Mutex
	timer *time.Timer // nil once stopped
}

// startCountdown calls f on a goroutine of its own, when no time is left.
func startCountdown(left func() time.Duration, f func()) *countdown {
	c := &countdown{}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(min(left(), countdownStep), func() {
		if c.step(left()) {
			f()
		}
	})
	return c
}

func (c *countdown) step(left time.Duration) (over bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil && left > 0 {
		c.timer.Reset(min(left, countdownStep))
	}
	return c.timer != nil && left <= 0
}

func (c *countdown) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}
