package limits

import (
	"sync"
	"time"
)

// Burst is how much of a rate may come at once after a pause: what the rate lets through in this time.
const Burst = 500 * time.Millisecond

// Patience is for how long a connection or a request waits for its turn. What would wait longer is refused.
const Patience = 2 * time.Second

// Rate is a leaky bucket: what is taken fills it, and it leaks at a steady rate. Nobody is refused: who takes something gets a Debt,
// and rests until it is paid. It is safe for concurrent use.
type Rate struct {
	Key

	whole string // what nodes call it among themselves
	busy  *busy  // nil: nobody asks for it

	mu     sync.Mutex
	limit  int64     // a second, of the whole cluster; 0: there is none any more
	leaks  float64   // a second, of this node
	taken  float64   // since the beginning
	leaked float64   // of it, until then
	then   time.Time // when leaked was true
	rested time.Time // when somebody was last told to rest
	since  time.Time // when that began
	kept   int64     // of a quota: what is stored on all nodes
	demand
}

// NewRate makes a bucket with a limit of its own.
func NewRate(k Key, limit int64) *Rate {
	r := &Rate{Key: k}
	r.set(limit, 1)
	return r
}

// Debt is what somebody has taken and may have to wait for.
type Debt struct {
	*Rate
	until float64 // how much has to have leaked
}

// Limit is how much a second is allowed.
func (r *Rate) Limit() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.limit
}

// set gives the bucket another limit, or another share of it to this node. What may come at once grows with a limit, but not with a
// share: another node may have used that already.
func (r *Rate) set(limit int64, share float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leak(time.Now())
	leaks := max(float64(limit)*share, leaksLeast)
	if limit == r.limit {
		r.leaked = min(r.taken, r.leaked-(leaks-r.leaks)*Burst.Seconds())
	}
	r.limit, r.leaks = limit, leaks
}

// leaksLeast is the rate of a node that has no share: it is not 0, so that nothing is divided by that.
const leaksLeast = 1e-6

// leak lets out what has leaked since the last time. The lock is held.
func (r *Rate) leak(now time.Time) {
	if passed := now.Sub(r.then); passed > 0 {
		r.leaked = min(r.taken, r.leaked+r.leaks*passed.Seconds())
		r.then = now
	}
}

// Owed is what has been taken so far: who may not wait asks whether it has to rest before it takes something.
func (r *Rate) Owed() Debt {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Debt{r, r.taken}
}

// Take takes so much.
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

// Try takes one, if whoever wants it need not rest for longer than Patience. due is the part of the limit that this node can count on.
func (r *Rate) Try(now time.Time, due float64) (d Debt, taken bool) {
	r.mu.Lock()
	r.leak(now)
	if taken = r.queue(now, due) <= Patience.Seconds(); taken {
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

// queue is how many seconds the next one would wait for its turn. If nobody has waited lately that is reckoned with the whole limit: this
// node is given more of it as soon as somebody does. The lock is held.
func (r *Rate) queue(now time.Time, due float64) float64 {
	if r.limit == 0 {
		return 0
	}
	speed := max(r.leaks, due*float64(r.limit))
	if now.Sub(r.rested) > pause {
		speed = float64(r.limit)
	}
	return (r.taken + 1 - r.leaked - r.leaks*Burst.Seconds()) / speed
}

// rest is how many seconds pass until so much has leaked; not above 0: it has. The lock is held.
func (r *Rate) rest(until float64) float64 {
	switch {
	case r.limit == 0, r.What.Stored() && r.kept < r.limit:
		return 0
	case r.What.Stored():
		return restMost.Seconds()
	}
	return (until-r.leaked)/r.leaks - Burst.Seconds()
}

// Rest is how long to rest from now on; 0: the debt is paid.
func (d Debt) Rest(now time.Time) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leak(now)
	rest := d.rest(d.until)
	if rest <= restLeast.Seconds() {
		return 0
	}
	return time.Duration(min(rest, restMost.Seconds()) * float64(time.Second))
}

const (
	// restLeast is for how long nobody rests: it would cost more than it is worth.
	restLeast = 2 * time.Millisecond
	// restMost is after how long somebody who rests asks again: the limit, or this node's share of it, may be another one by then. What
	// has leaked meanwhile may come at once.
	restMost = Burst
)
