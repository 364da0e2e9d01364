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

// Scope is the kind of entity that a limit applies to.
type Scope uint8

// Scopes.
const (
	OfUser Scope = iota
	OfVHost
	OfQueue
	OfConnection
	Scopes
)

// String returns the name used in metrics.
func (s Scope) String() string { return [...]string{"user", "vhost", "queue", "connection"}[s] }

// Key identifies what a Rate limits, and for which entity.
type Key struct {
	What topology.Rate
	Of   Scope
	Name string // of the user, vhost or queue
	In   string // the vhost of a queue
}

// String names the limit as the log and the API do.
func (k Key) String() string { return k.What.String() + " of " + k.Whose() }

// With names the limit together with its value.
func (k Key) With(limit int64) string {
	if k.What.Stored() {
		return fmt.Sprintf("%s (%d)", k, limit)
	}
	return fmt.Sprintf("%s (%d a second)", k, limit)
}

// Whose names the entity that the limit applies to.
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

// limit returns the value in the metadata.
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

// whole returns the name under which nodes share the limit. A recreated queue gets a different name.
func (k Key) whole(c *topology.Catalog) string {
	if k.Of == OfQueue {
		return k.wholeOf(c.VHost(k.In).Queue(k.Name))
	}
	return k.String()
}

func (k Key) wholeOf(q *topology.Queue) string { return fmt.Sprintf("%s of queue %d", k.What, q.ID) }

// Rates are the buckets of users, vhosts and queues on this node. They are safe for concurrent use; the zero value is ready.
type Rates struct {
	// Logger logs when a limit starts to throttle clients.
	Logger zerolog.Logger

	busy busy

	mu          sync.Mutex
	followed    *topology.Catalog // the last that Follow was given; nil: none
	all         map[Key]*Rate
	named       map[string]*Rate // the same, by shared name
	division    *shares.Node     // nil: the limits are not shared
	divided     uint64           // its Turn when all buckets last got their shares
	lives       map[uint64]uint64
	report      *shares.Report    // not yet sent
	kept        stored            // quota usage on this node
	others      map[uint64]stored // on the other nodes
	total       map[string]int64  // on all live nodes
	keptChanged bool              // kept has changed since it was last sent

	unsettled int // Exchanges during which some live node has not answered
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
	if r.followed != nil && r.followed.Revision > c.Revision { // Follow will not come again for that change
		c = r.followed
		if limit = k.limit(c); limit == 0 {
			return nil
		}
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
	} else if r.division != nil { // otherwise nobody empties the list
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

// Follow applies the limits of a newer Catalog. Clients that wait for a removed limit are released.
func (r *Rates) Follow(change topology.Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(change.Queues)
	before, c := r.followed, change.Catalog
	if r.followed = c; before != nil && before.Turn == c.Turn {
		return
	}
	for k, rate := range r.all {
		limit := k.limit(c)
		rate.set(limit, r.share(rate.whole))
		if limit == 0 {
			delete(r.all, k)
			delete(r.named, rate.whole)
		}
	}
}

// forget drops the buckets of deleted queues, and releases the clients that wait for them. The lock is held.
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
			if r.division != nil {
				r.division.Forget(whole)
			}
		}
	}
}

// Holding is a limit that is throttling clients.
type Holding struct {
	Key
	Limit int64
	Since time.Time
}

// Holding returns the limits that are currently throttling clients.
func (r *Rates) Holding(now time.Time) (list []Holding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, rate := range r.all {
		rate.mu.Lock()
		if now.Sub(rate.lastThrottled) <= pause {
			list = append(list, Holding{k, rate.limit, rate.since})
		}
		rate.mu.Unlock()
	}
	slices.SortFunc(list, func(a, b Holding) int { return cmp.Compare(a.String(), b.String()) })
	return list
}

// pause is how long a limit may throttle no client and still count as throttling.
const pause = 3 * time.Second

// quiet is how long a limit must have throttled no client before that is logged again.
const quiet = time.Minute

// Hold records that a user is throttled for a debt. connection is "" if there is none.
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

// begins records a throttling, and reports whether it is the first for longer than quiet.
func (r *Rate) begins(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.lastThrottled) > pause {
		r.since = now
	}
	begins := now.Sub(r.lastThrottled) > quiet
	r.lastThrottled = now
	return begins
}

// Admit waits until the limits of the user and of the vhost ("" if there is none) allow a connection or a request. If too many are already
// waiting, it returns the limit that rejects this one. It returns nil early when stop is closed.
func (r *Rates) Admit(c *topology.Catalog, what topology.Rate, user, vhost string, stop <-chan struct{}) (refused *Rate) {
	var debts []Debt
	for _, k := range []Key{{What: what, Of: OfUser, Name: user}, {What: what, Of: OfVHost, Name: vhost}} { // user first: a rejected user uses none of the vhost's limit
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

// try takes one unit from a bucket. A node that throttles clients soon has at least an equal share of the limit.
func (r *Rates) try(rate *Rate, now time.Time) (d Debt, taken bool) {
	r.mu.Lock()
	nodes := max(len(r.lives), 1)
	r.mu.Unlock()
	return rate.Try(now, 1/float64(nodes))
}
