package topology

import (
	"cmp"
	"slices"
	"sync"
)

// commits tracks the transactions that may not be on disk yet, so that a caller that only redeclares what another has just declared also
// waits for the sync.
type commits struct {
	mu      sync.Mutex
	issued  uint64
	open    []uint64 // tickets, ascending
	waiting []waiter
	failed  error // once set, nothing may be reported as durable
}

// waiter is notified when all tickets up to its own are done.
type waiter struct {
	ticket uint64
	done   func(error)
}

func (c *commits) begin() (ticket uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.issued++
	c.open = append(c.open, c.issued)
	return c.issued
}

// end records that a transaction is on disk or, if err is set, never will be.
func (c *commits) end(ticket uint64, err error) {
	c.mu.Lock()
	c.failed = cmp.Or(c.failed, err)
	err = c.failed
	if i, found := slices.BinarySearch(c.open, ticket); found {
		c.open = slices.Delete(c.open, i, i+1)
	}
	var ready []waiter
	c.waiting = slices.DeleteFunc(c.waiting, func(w waiter) bool {
		if len(c.open) > 0 && c.open[0] <= w.ticket {
			return false
		}
		ready = append(ready, w)
		return true
	})
	c.mu.Unlock()
	for _, w := range ready {
		w.done(err)
	}
}

// settled calls done once all transactions begun so far are on disk, immediately if they already are.
func (c *commits) settled(done func(error)) {
	if done == nil {
		return
	}
	c.mu.Lock()
	if len(c.open) > 0 {
		c.waiting = append(c.waiting, waiter{ticket: c.issued, done: done})
		c.mu.Unlock()
		return
	}
	err := c.failed
	c.mu.Unlock()
	done(err)
}
