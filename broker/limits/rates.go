package limits

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/shares"
	"github.com/warrenmq/warren/broker/topology"
)

// Scope is whose a limit is.
type Scope uint8

// Scopes.
const (
	OfUser Scope = iota
	OfVHost
	OfQueue
	OfConnection
	Scopes
)

// String is the word for it in metrics.
func (s Scope) String() string { return [...]string{"user", "vhost", "queue", "connection"}[s] }

// Key says what a Rate limits, and whose it is.
type Key struct {
	What topology.Rate
	Of   Scope
	Name string // of the user, vhost or queue
	In   string // the vhost of a queue
}

// String names the limit as the log and the API do.
func (k Key) String() string { return k.What.String() + " of " + k.Whose() }

// With names it with its value.
func (k Key) With(limit int64) string {
	if k.What.Stored() {
		return fmt.Sprintf("%s (%d)", k, limit)
	}
	return fmt.Sprintf("%s (%d a second)", k, limit)
}

// Whose names who has the limit.
func (k Key) Whose() string {
	switch k.Of {
	case OfUser:
		return fmt.Sprintf("user '%s'", k.Name)
	case OfVHost:
		return fmt.Sprintf("vhost '%s'", k.Name)
	case OfQueue:
		return fmt.Sprintf("queue '%s' in vhost '%s'", k.Name, k.In)
	}
	return "the connection"
}

// limit is what the metadata say.
func (k Key) limit(c *topology.Catalog) int64 {
	var n int64
	switch k.Of {
	case OfUser:
		if u := c.User(k.Name); u != nil {
			n, _ = u.Limit(k.What.String())
		}
	case OfVHost:
		if v := c.VHost(k.Name); v != nil {
			n, _ = v.Limit(k.What.String())
		}
	case OfQueue:
		if q := c.VHost(k.In).Queue(k.Name); q != nil {
			n = q.Rate(k.What)
		}
	}
	return max(n, 0)
}

// whole is what nodes call the limit among themselves. A queue that is made anew is another one.
func (k Key) whole(c *topology.Catalog) string {
	if k.Of == OfQueue {
		return k.wholeOf(c.VHost(k.In).Queue(k.Name))
	}
	return k.String()
}

func (k Key) wholeOf(q *topology.Queue) string { return fmt.Sprintf("%s of queue %d", k.What, q.ID) }

// Rates are the buckets of users, vhosts and queues on this node. They are safe for concurrent use; the zero value is ready.
type Rates struct {
	// Logger is told when a limit begins to hold somebody back.
	Logger zerolog.Logger

	busy busy

	mu      sync.Mutex
	turn    int64 // of the Catalog that the limits are from
	all     map[Key]*Rate
	named   map[string]*Rate // the same, by what nodes call them
	among   *shares.Node     // nil: the limits are this node's alone
	divided uint64           // its turn when all buckets had their shares
	lives   map[uint64]uint64
	report  *shares.Report    // that nobody has been told yet
	kept    stored            // of quotas, on this node
	others  map[uint64]stored // and on others
	total   map[string]int64  // and on all that live
	untold  bool              // kept is

	unsettled int // Exchanges since some node that lives has said nothing
}

// Of returns the bucket for a limit, nil if there is none.
func (r *Rates) Of(c *topology.Catalog, k Key) *Rate {
	limit := k.limit(c)
	if limit == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if rate := r.all[k]; rate != nil {
		return rate
	}
	return r.add(k, k.whole(c), limit)
}

// add makes a bucket. The lock is held.
func (r *Rates) add(k Key, whole string, limit int64) *Rate {
	if r.all == nil {
		r.all, r.named = map[Key]*Rate{}, map[string]*Rate{}
	}
	rate := NewRate(k, limit)
	if rate.whole = whole; k.What.Stored() {
		rate.kept = r.total[whole]
	} else {
		rate.busy = &r.busy
	}
	rate.set(limit, r.share(whole))
	r.all[k], r.named[whole] = rate, rate
	return rate
}

// OfQueue returns the buckets for the limits that policies set for a queue.
func (r *Rates) OfQueue(c *topology.Catalog, q *topology.Queue, what ...topology.Rate) (list []*Rate) {
	for _, what := range what {
		if rate := r.Of(c, Key{What: what, Of: OfQueue, Name: q.Name, In: q.VHost}); rate != nil {
			list = append(list, rate)
		}
	}
	return list
}

// Follow takes the limits of a newer Catalog. Who rests for one that is gone does so no more.
func (r *Rates) Follow(change topology.Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(change.Queues)
	c := change.Catalog
	if r.turn == c.Turn {
		return
	}
	r.turn = c.Turn
	for k, rate := range r.all {
		limit := k.limit(c)
		rate.set(limit, r.share(rate.whole))
		if limit == 0 {
			delete(r.all, k)
			delete(r.named, rate.whole)
		}
	}
}

// forget drops the buckets of queues that are gone. Who rests for one does so no more. The lock is held.
func (r *Rates) forget(changes []topology.QueueChange) {
	for i := range changes {
		q := changes[i].Before
		if changes[i].After != nil || !q.Paced() {
			continue
		}
		for what := range topology.Rates {
			whole := Key{What: what}.wholeOf(q)
			if rate := r.named[whole]; rate != nil {
				rate.set(0, 0)
				delete(r.all, rate.Key)
				delete(r.named, whole)
			}
			if r.among != nil {
				r.among.Forget(whole)
			}
		}
	}
}

// Holding is a limit that holds somebody back.
type Holding struct {
	Key
	Limit int64
	Since time.Time
}

// Holding returns the limits that hold somebody back at the moment.
func (r *Rates) Holding(now time.Time) (list []Holding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, rate := range r.all {
		rate.mu.Lock()
		if now.Sub(rate.rested) <= pause {
			list = append(list, Holding{k, rate.limit, rate.since})
		}
		rate.mu.Unlock()
	}
	slices.SortFunc(list, func(a, b Holding) int { return cmp.Compare(a.String(), b.String()) })
	return list
}

// pause is for how long a limit may hold nobody back in between, and counts as holding somebody back all the same.
const pause = 3 * time.Second

// quiet is for how long a limit has held nobody back when the log says anew that it does.
const quiet = time.Minute

// Hold notes that a user rests for a debt, on a connection, "" if it is none.
func (r *Rates) Hold(d Debt, now time.Time, connection, user string) {
	if !d.begins(now) {
		return
	}
	e := r.Logger.Warn().Str("limit", d.With(d.Limit())).Str("user", user)
	if connection != "" {
		e = e.Str("connection", connection)
	}
	e.Msg("a limit holds somebody back")
}

// begins reports whether nobody has rested for some time.
func (r *Rate) begins(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.rested) > pause {
		r.since = now
	}
	begins := now.Sub(r.rested) > quiet
	r.rested = now
	return begins
}

// Admit waits until a connection or a request may come, by the limits of a user and of a vhost, "" if there is none. It gives the limit
// that refuses it: too many wait already. It gives up when stop is closed.
func (r *Rates) Admit(c *topology.Catalog, what topology.Rate, user, vhost string, stop <-chan struct{}) (refused *Rate) {
	var debts []Debt
	for _, k := range []Key{{What: what, Of: OfUser, Name: user}, {What: what, Of: OfVHost, Name: vhost}} { // who is refused takes nothing from the vhost
		rate := r.Of(c, k)
		if rate == nil {
			continue
		}
		now := time.Now()
		d, taken := r.try(rate, now)
		if !taken {
			r.Hold(Debt{Rate: rate}, now, "", user)
			return rate
		}
		debts = append(debts, d)
	}
	for _, d := range debts {
		for rest := d.Rest(time.Now()); rest > 0; rest = d.Rest(time.Now()) {
			r.Hold(d, time.Now(), "", user)
			select {
			case <-time.After(rest):
			case <-stop:
				return nil
			}
		}
	}
	return nil
}

// try takes one from a bucket. A node that holds somebody back soon has at least an equal part of the limit.
func (r *Rates) try(rate *Rate, now time.Time) (d Debt, taken bool) {
	r.mu.Lock()
	nodes := max(len(r.lives), 1)
	r.mu.Unlock()
	return rate.Try(now, 1/float64(nodes))
}
