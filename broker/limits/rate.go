package limits

import (
	"sync"
	"time"
)

// Burst sets the burst size of a rate: after an idle period, as much may pass at a time as the rate allows in this duration.
const Burst = 500 * time.Millisecond

// Patience is how long a connection or a request waits for its turn. One that would wait longer is rejected.
const Patience = 2 * time.Second

// Rate is a leaky bucket: taking fills it, and it leaks at a steady rate. Take never fails: the caller gets a Debt, and waits until that is
// paid off. It is safe for concurrent use.
type Rate struct {
	Key

	whole string // the name under which nodes share it
	busy  *busy  // nil: its demand is not tracked

	mu            sync.Mutex
	limit         int64     // per second, for the whole cluster; 0: the limit was removed
	leaks         float64   // per second, on this node
	taken         float64   // total since creation
	leaked        float64   // the part of taken that has leaked
	then          time.Time // when leaked was last updated
	lastThrottled time.Time // when a caller was last throttled
	since         time.Time // when that period of throttling began
	kept          int64     // for a quota: the amount stored on all nodes
	demand
}

// NewRate returns a bucket whose limit is not shared with other nodes.
func NewRate(k Key, limit int64) *Rate {
	r := &Rate{Key: k}
	r.set(limit, 1)
	return r
}

// Debt is an amount taken from a Rate, for which the caller may have to wait.
type Debt struct {
	*Rate
	until float64 // how much must have leaked
}

// Limit returns the amount allowed per second.
func (r *Rate) Limit() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.limit
}

// set changes the bucket's limit, or this node's share of it. The burst allowance grows with the limit, but not with the share: another
// node may already have used it. What was taken within a larger allowance does not become a debt.
func (r *Rate) set(limit int64, share float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leak(time.Now())
	leaks := max(float64(limit)*share, leaksLeast)
	if limit <= r.limit {
		r.leaked = min(r.taken, r.leaked-(leaks-r.leaks)*Burst.Seconds())
	}
	r.limit, r.leaks = limit, leaks
}

// leaksLeast is the rate of a node without a share. It is not 0, to avoid division by zero.
const leaksLeast = 1e-6

// leak accounts for what has leaked since the last call. The lock is held.
func (r *Rate) leak(now time.Time) {
	if passed := now.Sub(r.then); passed > 0 {
		r.leaked = min(r.taken, r.leaked+r.leaks*passed.Seconds())
		r.then = now
	}
}

// Owed returns the debt for everything taken so far. A caller that cannot wait checks it before taking anything.
func (r *Rate) Owed() Debt {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Debt{r, r.taken}
}

// Take takes n units.
func (r *Rate) Take(now time.Time, n int) Debt {
	r.mu.Lock()
	r.leak(now)
	r.taken += float64(n)
	d, first := Debt{r, r.taken}, r.use()
	r.mu.Unlock()
	if first {
		r.busy.add(r)
	}
	return d
}

// Try takes one unit, unless the caller would have to wait longer than Patience. due is the fraction of the limit that this node can count on.
func (r *Rate) Try(now time.Time, due float64) (d Debt, taken bool) {
	r.mu.Lock()
	r.leak(now)
	if taken = r.expectedWait(now, due) <= Patience.Seconds(); taken {
		r.taken++
		d = Debt{r, r.taken}
	}
	first := r.use()
	r.mu.Unlock()
	if first {
		r.busy.add(r)
	}
	return d, taken
}

// expectedWait returns how many seconds the next caller would wait. If no caller was throttled recently it assumes the whole limit, because
// this node gets a larger share as soon as one is. The lock is held.
func (r *Rate) expectedWait(now time.Time, due float64) float64 {
	if r.limit == 0 {
		return 0
	}
	speed := max(r.leaks, due*float64(r.limit))
	if now.Sub(r.lastThrottled) > pause {
		speed = float64(r.limit)
	}
	return (r.taken + 1 - r.leaked - r.leaks*Burst.Seconds()) / speed
}

// delaySeconds returns how many seconds pass until this much has leaked, or a value of at most 0 if it already has. The lock is held.
func (r *Rate) delaySeconds(until float64) float64 {
	switch {
	case r.limit == 0, r.What.Stored() && r.kept < r.limit:
		return 0
	case r.What.Stored():
		return restMost.Seconds()
	}
	return (until-r.leaked)/r.leaks - Burst.Seconds()
}

// Rest returns how long to wait from now; 0: the debt is paid off.
func (d Debt) Rest(now time.Time) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leak(now)
	rest := d.delaySeconds(d.until)
	if rest <= restLeast.Seconds() {
		return 0
	}
	return time.Duration(min(rest, restMost.Seconds()) * float64(time.Second))
}

const (
	// restLeast is the longest wait that is skipped, because it would cost more than it is worth.
	restLeast = 2 * time.Millisecond
	// restMost is how long a throttled caller waits before it checks again, since the limit or this node's share may have changed. What has
	// leaked meanwhile may pass as a burst.
	restMost = Burst
)
